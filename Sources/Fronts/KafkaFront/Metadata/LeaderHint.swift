internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel

/// A partition's current leader, which an error response includes to save a Metadata request (KIP-951).
struct LeaderHint: Sendable {
    let broker: BrokerIndex.Endpoint
    let epoch: Int32

    /// Returns nil if no leader is known, or if it lacks the client's listener.
    init?(of group: GroupID, listener: String, context: HandlerContext) {
        guard let leader = context.shard.seekLeader(of: group),
            let broker = context.metadata.brokers.endpoint(of: leader.node, on: listener)
        else { return nil }
        self.broker = broker
        epoch = Int32(clamping: leader.term.number)
    }

    /// Sets a partition's leader field, and adds the broker to the response's endpoints if it is missing.
    func apply<Leader: LeaderField, Endpoint: EndpointField>(
        to leader: inout Leader,
        _ endpoints: inout [Endpoint]
    ) {
        let id = broker.id.number
        leader = Leader(leaderID: id, leaderEpoch: epoch)
        guard !endpoints.contains(where: { $0.nodeID == id }) else { return }
        endpoints.append(
            Endpoint(nodeID: id, host: broker.host, port: broker.port, rack: broker.rack)
        )
    }
}

/// The field of a response that names a partition's leader.
protocol LeaderField {
    init(leaderID: Int32, leaderEpoch: Int32)
}

/// The field of a response that gives a broker's address.
protocol EndpointField {
    var nodeID: Int32 { get }
    init(nodeID: Int32, host: String, port: Int32, rack: String?)
}

extension ProduceResponse.CurrentLeader: LeaderField {}
extension FetchResponse.CurrentLeader: LeaderField {}
extension ProduceResponse.NodeEndpoint: EndpointField {}
extension FetchResponse.NodeEndpoint: EndpointField {}
