internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel

/// Serves the partition reassignment APIs (KIP-455) on the home shard.
///
/// A reassignment is only recorded here; the partition's leader carries it out. Cluster admins name other
/// tenants' topics by their stored names, such as `acme/orders`.
struct ReassignmentHandler: RequestHandler {
    unowned let context: HandlerContext

    func alterReassignments(_ request: AlterPartitionReassignmentsRequest, _ call: Call) {
        let wanted = request.topics.flatMap { topic in topic.partitions.map { (topic.name, $0) } }
        let changes = wanted.map { name, partition in
            move(name, partition, mayChangeCount: request.allowReplicationFactorChange)
        }
        MetadataProposer(context: context, call: call).propose(changes) { errors in
            var left = errors[...]
            let topics = request.topics.map { topic in
                AlterPartitionReassignmentsResponse.Topic(
                    name: topic.name,
                    partitions: topic.partitions.map { partition in
                        let error = left.popFirst() ?? nil
                        return AlterPartitionReassignmentsResponse.Partition(
                            index: partition.index,
                            errorCode: error?.code ?? .none,
                            errorMessage: error?.message
                        )
                    }
                )
            }
            reply(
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
    ) -> MetadataProposer.Change {
        guard let group = allTopics[name]?.group(of: partition.index) else {
            return .failure(
                AdminError(
                    .partitionNotFound(topic: name.text, partition: Int(partition.index))
                )
            )
        }
        // A null list cancels the reassignment; an empty one is invalid.
        guard let nodes = brokers.nodes(of: partition.replicas ?? []),
            partition.replicas?.isEmpty != true
        else { return .failure(AdminError(.placementUnsound)) }
        guard mayChangeCount || nodes.isEmpty || nodes.count == group.replicas.count else {
            return .failure(
                AdminError(
                    .invalidReplicationFactor,
                    "the request does not allow changing the replication factor of \(group.replicas.count)"
                )
            )
        }
        return .success(
            .partitionMoved(topic: name.text, partition: Int(partition.index), to: nodes)
        )
    }

    func listReassignments(_ request: ListPartitionReassignmentsRequest, _ call: Call) {
        let (seesAll, authorizer) = (call.scope.permissions.isClusterAdmin, authorizer(call))
        let wanted = request.topics.map { topics in
            topics.compactMap { topic in
                let entry = seesAll ? allTopics[topic.name] : authorizer.topic(named: topic.name)
                return entry.map { ($0, topic.partitions) }
            }
        }
        let all =
            wanted
            ?? (seesAll ? allTopics.entries : authorizer.topics(for: .describe)).map {
                ($0, $0.topic.partitions.indices.map(Int32.init))
            }
        let moving = all.compactMap { entry, partitions in
            let moves = partitions.compactMap { index in
                entry.group(of: index).flatMap { describeMove(of: $0, index) }
            }
            return moves.isEmpty
                ? nil
                : ListPartitionReassignmentsResponse.Topic(
                    name: seesAll ? entry.storedName : entry.name,
                    partitions: moves
                )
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
            replicas: brokers.numbers(of: group.holders),
            addingReplicas: brokers.numbers(of: group.arriving),
            removingReplicas: brokers.numbers(of: group.moves.leaving)
        )
    }
}
