internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// A commit or abort marker for one partition.
struct MarkerWrite: PartitionWork {
    let marker: TransactionMarker
    let group: GroupID?

    /// Whether it comes from an administrator, whose coordinator epoch must not fence the real coordinator.
    var isFromClient = false
}

/// Appends transaction markers to partitions that this node leads, each on its owning shard.
struct MarkerWriter: RequestHandler {
    unowned let context: HandlerContext

    /// Reports one code per marker, in order.
    func write(_ writes: [MarkerWrite], completion: @escaping ([KafkaErrorCode]) -> Void) {
        context.router.scatter(
            writes,
            { front, writes, completion in
                let results = ResultCollector(count: writes.count, completion: completion)
                for (slot, write) in writes.enumerated() {
                    MarkerWriter(context: front.context).propose(write) {
                        results.set($0, at: slot)
                    }
                }
            },
            completion: completion
        )
    }

    private func propose(_ write: MarkerWrite, completion: @escaping (KafkaErrorCode) -> Void) {
        let replica: LocalReplica
        do throws(PartitionError) {
            replica = try LocalReplica(of: write.group, on: shard)
        } catch {
            return completion(error.code)
        }
        var marker = write.marker
        if write.isFromClient {
            // This fails only for an unknown producer, which has no transaction to end.
            guard shard.partitions.reserve(marker.producerID, in: replica.group) != false else {
                return completion(.kafkaStorageError)
            }
            let known = replica.partition.producer(marker.producerID)?.coordinatorEpoch
            marker.coordinatorEpoch = min(marker.coordinatorEpoch, known ?? -1)
        }
        let waiter = context.waiter { result in
            switch result.partitionResponse {
            case .success: completion(.none)
            case .failure(let error): completion(error.code)
            }
        }
        let command = PartitionCommand.writeMarker(marker)
        shard.propose(.changePartition, body: command.encoded, to: replica.group, for: waiter)
    }
}
