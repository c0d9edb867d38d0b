internal import Controller
internal import Groups
internal import KafkaWire
internal import Model

/// What an answer says of a partition's leader (KIP-951).
protocol LeaderField {
    init(leaderID: Int32, leaderEpoch: Int32)
}

/// Where an answer says that a broker is.
protocol EndpointField {
    var nodeID: Int32 { get }
    init(nodeID: Int32, host: String, port: Int32, rack: String?)
}

extension ProduceResponse.CurrentLeader: LeaderField {}
extension FetchResponse.CurrentLeader: LeaderField {}
extension ProduceResponse.NodeEndpoint: EndpointField {}
extension FetchResponse.NodeEndpoint: EndpointField {}

// Who else can serve a client.
extension KafkaFront {
    /// Who leads instead, so that the client need not ask.
    func tellLeader<Leader: LeaderField, Endpoint: EndpointField>(
        of group: GroupID,
        to call: Call,
        in leader: inout Leader,
        _ endpoints: inout [Endpoint]
    ) {
        let known = shard.leader(of: group)
        guard let broker = brokers.endpoint(of: known?.node, on: listenerName(of: call)) else {
            return
        }
        let id = broker.id.number
        leader = Leader(leaderID: id, leaderEpoch: Int32(clamping: known?.term.number ?? 0))
        guard !endpoints.contains(where: { $0.nodeID == id }) else { return }
        endpoints.append(
            Endpoint(nodeID: id, host: broker.host, port: broker.port, rack: broker.rack)
        )
    }

    /// The replica in a consumer's rack that has the most of the log, if it lacks little (KIP-392).
    ///
    /// A follower knows that of its leader only. Nobody is sent to and fro (KAFKA-13778), as a replica
    /// in the consumer's rack names no other.
    func nearestReplica(
        to rack: String,
        of partition: ReplicatedGroup,
        on listener: String
    ) -> BrokerIndex.Broker? {
        let near = partition.replicas.filter {
            brokers.endpoint(of: $0, on: listener)?.rack == rack
        }
        if let leader = shard.leader(of: partition.group)?.node, near.contains(leader) {
            return brokers.broker(of: leader)
        }
        guard !near.isEmpty, let commitIndex = shard.status(partition.group)?.commitIndex else {
            return nil
        }
        var best: (node: NodeID, index: LogIndex)?
        for node in near where shard.isCaughtUp(node, with: partition.group) {
            let index = shard.heldIndex(of: partition.group, on: node) ?? .zero
            guard index.number + Limits.replicaLagEntriesMax >= commitIndex.number else { continue }
            if best.map({ $0.index < index }) ?? true { best = (node, index) }
        }
        return brokers.broker(of: best?.node)
    }
}
