internal import Bytes
internal import Controller
internal import Groups
internal import KafkaWire
internal import Model

// Where partitions are to be (KIP-455). A move is recorded, and goes on by itself; who wants to know how
// far it is asks for a list of those under way.
extension KafkaFront {
    func movePartitions(_ request: AlterPartitionReassignmentsRequest, _ call: Call) {
        refreshIndexes()
        let wanted = request.topics.flatMap { topic in topic.partitions.map { (topic.name, $0) } }
        let parts = wanted.map { name, partition in
            move(name, partition, mayChangeCount: request.allowReplicationFactorChange)
        }
        propose(parts, call) { front, refusals in
            var left = refusals[...]
            let topics = request.topics.map { topic in
                AlterPartitionReassignmentsResponse.Topic(
                    name: topic.name,
                    partitions: topic.partitions.map { partition in
                        let refusal = left.popFirst() ?? nil
                        return AlterPartitionReassignmentsResponse.Partition(
                            index: partition.index,
                            errorCode: refusal?.code ?? .none,
                            errorMessage: refusal?.message
                        )
                    }
                )
            }
            front.reply(
                AlterPartitionReassignmentsResponse(
                    allowReplicationFactorChange: request.allowReplicationFactorChange,
                    errorMessage: nil,
                    topics: topics
                ),
                to: call
            )
        }
    }

    private func move(
        _ name: ByteSlice,
        _ partition: AlterPartitionReassignmentsRequest.Partition,
        mayChangeCount: Bool
    ) -> Result<ClusterRecord?, TopicRefusal> {
        guard let group = topics[name]?.group(of: partition.index) else {
            return .failure(
                TopicRefusal(
                    .partitionNotFound(topic: name.text, partition: Int(partition.index))
                )
            )
        }
        // Nothing at all calls the move off; an empty list is nowhere.
        guard let nodes = nodes(of: partition.replicas ?? []), partition.replicas?.isEmpty != true
        else { return .failure(TopicRefusal(.placementUnsound)) }
        guard mayChangeCount || nodes.isEmpty || nodes.count == group.replicas.count else {
            return .failure(
                TopicRefusal(
                    .invalidReplicationFactor,
                    "the request does not allow changing the replication factor of \(group.replicas.count)"
                )
            )
        }
        return .success(
            .partitionMoved(topic: name.text, partition: Int(partition.index), to: nodes)
        )
    }

    func listMoves(_ request: ListPartitionReassignmentsRequest, _ call: Call) {
        refreshIndexes()
        let wanted = request.topics.map { topics in
            topics.compactMap { topic in self.topics[topic.name].map { ($0, topic.partitions) } }
        }
        let all = wanted ?? topics.entries.map { ($0, $0.topic.partitions.indices.map(Int32.init)) }
        let moving = all.compactMap { entry, partitions in
            let moves = partitions.compactMap { index in
                entry.group(of: index).flatMap { describeMove(of: $0, index) }
            }
            return moves.isEmpty
                ? nil
                : ListPartitionReassignmentsResponse.Topic(name: entry.name, partitions: moves)
        }
        reply(ListPartitionReassignmentsResponse(errorMessage: nil, topics: moving), to: call)
    }

    private func describeMove(
        of group: ReplicatedGroup,
        _ index: Int32
    ) -> ListPartitionReassignmentsResponse.Partition? {
        guard group.moves.areUnderWay else { return nil }
        return ListPartitionReassignmentsResponse.Partition(
            index: index,
            replicas: numbers(of: group.holders),
            addingReplicas: numbers(of: group.arriving),
            removingReplicas: numbers(of: group.moves.leaving)
        )
    }

    /// Nil if there is none of one of these numbers.
    func nodes(of numbers: [Int32]) -> [NodeID]? {
        let nodes = numbers.compactMap { number in
            brokers.brokers.first { $0.id.number == number }?.node
        }
        return nodes.count == numbers.count ? nodes : nil
    }

    /// Of nodes that Kafka's clients can reach.
    func numbers(of nodes: [NodeID]) -> [Int32] {
        nodes.map { brokers.number(of: $0) }.filter { $0 >= 0 }
    }
}
