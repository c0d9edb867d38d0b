internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime

/// Serves DescribeQuorum (KIP-595, KIP-836) on the home shard.
///
/// It reports the control group under the name of Kafka's metadata partition.
struct QuorumHandler: RequestHandler {
    unowned let context: HandlerContext

    func describeQuorum(_ request: DescribeQuorumRequest, _ call: Call) {
        guard let leader = shard.status(.control)?.leader, leader != node else {
            return respond(nil, to: request, call)
        }
        context.peers.call(QuorumQuery(), at: leader) { respond($0?.quorum, to: request, call) }
    }

    /// Replies with the leader's view, or with this node's if the leader does not answer.
    private func respond(
        _ view: DescribeQuorumResponse.Partition?,
        to request: DescribeQuorumRequest,
        _ call: Call
    ) {
        var response = DescribeQuorumResponse(errorMessage: nil)
        response.topics = request.topics.map { topic in
            DescribeQuorumResponse.Topic(
                name: topic.name,
                partitions: topic.partitions.map { partition in
                    guard topic.name == InternalTopics.metadata, partition.index == 0 else {
                        return DescribeQuorumResponse.Partition(
                            index: partition.index,
                            errorCode: .unknownTopicOrPartition,
                            errorMessage: "the quorum has one partition, __cluster_metadata-0"
                        )
                    }
                    return view ?? quorum
                }
            )
        }
        response.nodes = brokers.endpoints(on: call.listener).map { broker in
            let listener = DescribeQuorumResponse.Listener(
                name: "CONTROLLER",
                host: broker.host,
                port: UInt16(clamping: broker.port)
            )
            return DescribeQuorumResponse.Node(nodeID: broker.id.number, listeners: [listener])
        }
        reply(response, to: call)
    }

    var quorum: DescribeQuorumResponse.Partition {
        guard let status = shard.status(.control), let leader = status.leader,
            let members = shard.members(.control)
        else {
            return DescribeQuorumResponse.Partition(
                errorCode: .leaderNotAvailable,
                errorMessage: "a leader election is in progress: retry"
            )
        }
        return DescribeQuorumResponse.Partition(
            errorMessage: nil,
            leaderID: brokers.number(of: leader),
            leaderEpoch: Int32(clamping: status.term.number),
            highWatermark: Int64(clamping: status.commitIndex.number),
            currentVoters: states(of: members.voters),
            observers: states(of: members.learners)
        )
    }

    /// Only the leader knows the progress of other nodes; elsewhere it is -1.
    private func states(of nodes: [NodeID]) -> [DescribeQuorumResponse.ReplicaState] {
        nodes.filter { brokers.number(of: $0) >= 0 }.map { node in
            DescribeQuorumResponse.ReplicaState(
                replicaID: brokers.number(of: node),
                logEndOffset: shard.heldIndex(of: .control, on: node)
                    .map { Int64(clamping: $0.number) } ?? -1,
                lastFetchTimestamp: node == self.node ? context.wallTime : -1,
                lastCaughtUpTimestamp: node == self.node ? context.wallTime : -1
            )
        }
    }
}
