import MartletController
import MartletKafkaFront
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletGroups

/// Three brokers that hear each other at once, unless one is cut off or a link is clogged.
final class BrokerCluster {
    private struct Link: Hashable {
        let source: NodeID
        let target: NodeID
    }

    let brokers: [Broker]
    private var frames: [(source: NodeID, target: NodeID, bytes: ByteSlice)] = []
    private var isolated: Set<NodeID> = []
    private var clogged: Set<Link> = []
    private var heldFrames: [(source: NodeID, target: NodeID, bytes: ByteSlice)] = []

    init(partitionStateBytes: Int = .max) {
        let nodes = (1...3).map { NodeID($0) }
        brokers = nodes.map { Broker($0, of: nodes, partitionStateBytes: partitionStateBytes) }
        for broker in brokers {
            let node = broker.shard.node
            broker.node.send = { [unowned self] in frames.append((node, $1, $0.joined)) }
        }
        while !brokers.contains(where: { $0.shard.status(.control)?.isLeader == true }) {
            pass(milliseconds: 50)
        }
        brokers[0].shard.propose(
            .membersFounded(nodes.map { MemberRecord(id: $0, peerURLs: ["http://\($0):2380"]) })
        )
        for broker in brokers { broker.register() }
        pass(milliseconds: 500)
    }

    subscript(_ node: NodeID) -> Broker { brokers[Int(node.number) - 1] }

    /// Nobody hears it, and it hears nobody, until it comes back.
    func isolate(_ node: NodeID) { isolated.insert(node) }

    func rejoin(_ node: NodeID) { isolated.remove(node) }

    /// What one says to the other waits, as in a TCP connection whose packets are dropped.
    func clog(from source: Broker, to target: Broker) {
        clogged.insert(Link(source: source.shard.node, target: target.shard.node))
    }

    /// All links carry again; what has waited comes late, or is lost with its connection.
    func unclog(losingFrames: Bool = false) {
        if !losingFrames { frames = heldFrames + frames }
        heldFrames = []
        clogged = []
    }

    /// Delivers what is sent until there is nothing more, or it is to end before that.
    func settle(until isEnd: () -> Bool = { false }) {
        repeat {
            for broker in brokers { broker.node.settle() }
            guard !isEnd() else { return }
            let sent = frames
            frames = []
            for frame in sent where isolated.isDisjoint(with: [frame.source, frame.target]) {
                if clogged.contains(Link(source: frame.source, target: frame.target)) {
                    heldFrames.append(frame)
                } else {
                    self[frame.target].node.runtime.receive(frame.bytes, from: frame.source)
                }
            }
        } while !frames.isEmpty || brokers.contains { $0.node.hasWork }
    }

    func pass(milliseconds: Int) {
        for _ in 0..<max(1, milliseconds / 50) {
            for broker in brokers { broker.passTick() }
            settle()
        }
    }

    /// Has another broker elected to lead the group, and cuts it off before it can serve anybody.
    func elect(_ group: GroupID) throws -> Broker {
        if let leader = leader(of: group) { isolate(leader.shard.node) }
        var elected: Broker?
        for _ in 0..<200 where elected == nil {
            for broker in brokers { broker.passTick() }
            settle {
                elected = brokers.first {
                    !isolated.contains($0.shard.node)
                        && $0.owner(of: group).status(group)?.isLeader == true
                }
                return elected != nil
            }
        }
        let leader = try #require(elected)
        isolate(leader.shard.node)
        return leader
    }

    /// Has the group's leader hand over, without any time passing.
    func appoint(_ successor: Broker, in group: GroupID) {
        for broker in brokers where broker.owner(of: group).status(group)?.isLeader == true {
            broker.owner(of: group).transferLeadership(
                of: group,
                to: successor.shard.node,
                for: .none
            )
        }
        settle()
    }

    func leader(of group: GroupID) -> Broker? {
        brokers.first {
            !isolated.contains($0.shard.node) && $0.owner(of: group).servingTerm(group) != nil
        }
    }

    /// Asks a broker and lets time pass until it has answered.
    func ask<Response: KafkaMessage>(
        _ broker: Broker,
        _ request: some KafkaMessage,
        version: Int16,
        on listener: String = KafkaEndpoint.defaultName,
        within milliseconds: Int = 10_000
    ) throws -> Response {
        let client = Client(broker, listener: listener)
        let correlation = try client.send(request, version: version)
        for _ in 0..<milliseconds / 50 {
            settle()
            if let answer: Response = try client.answer(version: version, correlation: correlation)
            {
                return answer
            }
            pass(milliseconds: 50)
        }
        throw NoAnswer()
    }

    struct NoAnswer: Error {}
}
