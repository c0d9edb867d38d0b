import MartletEnvironment
import MartletModel
import Testing

@testable import MartletNodeRuntime

/// An origin and a target, whose signals are delivered only when the test says so.
private final class LinkPair: MartletEnvironment.Clock {
    typealias Packet = (signal: LinkSignal, key: LinkKey)
    static let handshakes: [LinkHandshake] = [.request, .token, .firstSegment]

    var now = Instant.zero
    var packets: [Packet] = []
    var history: [Packet] = []
    var delivered: [String] = []
    var outcomes: [LinkOutcome] = []
    lazy var origin = start(1)
    lazy var target = start(2)
    private let handshake: LinkHandshake

    init(_ handshake: LinkHandshake) { self.handshake = handshake }

    func start(_ node: UInt64, boots: UInt64 = 1) -> LinkTable<Void> {
        let rpc = PeerRPC(
            node: NodeID(node),
            shard: .home,
            boots: boots,
            clock: self,
            transmit: { _, _ in },
            requestTurn: {}
        )
        let table = LinkTable<Void>(handshake, over: rpc) { [unowned self] signal, key in
            packets.append(
                (signal, LinkKey(peer: NodeID(node), id: key.id, isOrigin: !key.isOrigin))
            )
            return nil
        }
        if node == 1 { table.onClose = { [unowned self] in outcomes.append($1) } }
        return table
    }

    @discardableResult
    func open(sending texts: String...) -> ServiceLink<Void> {
        let link = origin.open(to: NodeID(2), ())
        for text in texts { link.send(ByteSlice(text)) }
        return link
    }

    func deliver(_ packet: Packet) {
        (packet.key.isOrigin ? origin : target).receive(packet.signal, on: packet.key) {
            ()
        } deliver: { messages, _ in
            if messages.contains("invalid") { throw DecodeError.malformed("test") }
            delivered += messages.map(\.text)
        }
    }

    /// Runs ticks of 100 ms, after each of which every signal arrives `copies` times.
    func run(ticks: Int = 10, copies: (Packet) -> Int = { _ in 1 }) {
        for _ in 0..<ticks {
            now = now + 100_000_000
            for table in [origin, target] { table.tick { !$0.hasStalled(for: 5_000_000_000) } }
            history += packets
            for packet in exchange(&packets, with: []).reversed() {
                for _ in 0..<copies(packet) { deliver(packet) }
            }
        }
    }
}

@Suite struct LinkTableTests {
    @Test(arguments: LinkPair.handshakes)
    func messagesArriveOnceAndInOrderDespiteLossAndDuplication(handshake: LinkHandshake) {
        let pair = LinkPair(handshake)
        let (link, texts) = (pair.open(), (0..<30).map(String.init))
        var count = 0
        for text in texts {
            link.send(ByteSlice(text))
            pair.run(ticks: 1) { _ in exchange(&count, with: count + 1) % 3 }
        }
        pair.run(ticks: 20)
        #expect(pair.delivered == texts)
        #expect(pair.target.count == 1)
        #expect(link.bufferedBytes == 0 && link.releasedBytes == link.sentBytes)
    }

    @Test(arguments: [LinkHandshake.request, .token])
    func aLinkThatIsNotAcceptedInTimeExecutesNothing(handshake: LinkHandshake) {
        let pair = LinkPair(handshake)
        pair.origin.handshakeNanoseconds = 500_000_000
        pair.open(sending: "write")
        pair.run(ticks: 4) { $0.key.isOrigin ? 0 : 1 }
        #expect(pair.outcomes.isEmpty)
        pair.now = pair.now + 100_000_000
        for packet in pair.history { pair.deliver(packet) }
        pair.run()
        #expect(pair.outcomes == [.notExecuted])
        #expect(pair.delivered.isEmpty && pair.target.count == 0)
    }

    @Test(arguments: LinkPair.handshakes) func aStalledLinkEndsAtBothEnds(handshake: LinkHandshake)
    {
        let pair = LinkPair(handshake)
        pair.open(sending: "write")
        pair.run()
        pair.run(ticks: 60) { _ in 0 }
        #expect(pair.outcomes == [.unknown])
        #expect(pair.origin.count == 0 && pair.target.count == 0)
    }

    @Test(arguments: LinkPair.handshakes) func anInvalidMessageEndsALink(handshake: LinkHandshake) {
        let pair = LinkPair(handshake)
        pair.open(sending: "invalid")
        pair.run()
        #expect(pair.outcomes == [.unknown])
        #expect(pair.target.count == 0)
    }

    @Test(arguments: LinkPair.handshakes) func aFullTargetRefuses(handshake: LinkHandshake) {
        let pair = LinkPair(handshake)
        pair.target.linksMax = 1
        pair.open(sending: "first")
        pair.run()
        pair.open(sending: "second")
        pair.run()
        #expect(pair.delivered == ["first"])
        #expect(pair.outcomes == [handshake == .firstSegment ? .unknown : .notExecuted])
    }

    @Test func aRestartedTargetExecutesNoCopyWithAnOldToken() {
        let pair = LinkPair(.token)
        pair.open(sending: "write")
        pair.run()
        pair.target = pair.start(2, boots: 2)
        for packet in pair.history { pair.deliver(packet) }
        pair.run()
        #expect(pair.delivered == ["write"])
        #expect(pair.outcomes == [.unknown])
        #expect(pair.target.count == 0)
    }

    @Test(arguments: [LinkHandshake.request, .firstSegment])
    func anExclusiveLinkEndsEarlierOnesForGood(handshake: LinkHandshake) {
        let pair = LinkPair(handshake)
        (pair.origin.isExclusive, pair.target.isExclusive) = (true, true)
        pair.open(sending: "first")
        pair.run()
        let second = pair.open(sending: "second")
        pair.run { $0.signal == .close() ? 0 : 1 }
        #expect(pair.origin.current(to: NodeID(2), channel: 0) === second)
        #expect(pair.target.count == 1)
        pair.origin.close(second)
        pair.run()
        for packet in pair.history { pair.deliver(packet) }
        #expect(pair.delivered == ["first", "second"])
        #expect(pair.origin.current(to: NodeID(2), channel: 0) == nil)
        #expect(pair.target.count == 0)
    }
}
