internal import MartletClientCore
internal import MartletKafkaWire
internal import NIOCore

/// Locates a partition's queue in a `TopicTable`.
struct QueueID: Sendable, Hashable {
    let topic: Int
    let partition: Int
}

/// The topics that a producer writes to, with their leaders and queues.
///
/// A topic is never removed, because its partitions remember the producer's sequence numbers.
struct TopicTable {
    struct Topic {
        let name: String
        var queues: [PartitionQueue] = []
        var id = KafkaUUID.zero

        /// The partitions that exist; 0 after the topic was deleted.
        var partitionCount = 0

        /// The size at which a batch is full, which shrinks if the topic rejects batches as too large.
        var batchBytes: Int
        var refreshAt = NIODeadline.distantPast

        /// The partition that takes records without a key until its batch is closed.
        var stickyPartition: Int

        /// Chooses the next partition for records without a key, skipping those without a leader.
        mutating func advanceStickyPartition() {
            for _ in 0..<partitionCount {
                stickyPartition = (stickyPartition + 1) % partitionCount
                let queue = stickyPartition
                if queues[queue].leader >= 0, queues[queue].lastError == nil { return }
            }
            stickyPartition = (stickyPartition + 1) % partitionCount
        }
    }

    var topics: [Topic] = []
    private var indices: [String: Int] = [:]

    /// The last topic that was looked up, which saves hashing its name for every record.
    private var recent: Int?

    subscript(id: QueueID) -> PartitionQueue {
        _read { yield topics[id.topic].queues[id.partition] }
        _modify { yield &topics[id.topic].queues[id.partition] }
    }

    mutating func index(of name: String) -> Int? {
        if let recent, topics[recent].name == name { return recent }
        guard let index = indices[name] else { return nil }
        recent = index
        return index
    }

    /// Adds or updates a topic that the metadata describes without an error.
    mutating func update(
        _ name: String,
        from described: MetadataResponse.Topic,
        batchBytes: Int,
        refreshAt: NIODeadline
    ) {
        let count = described.partitions.count
        let index = indices[name] ?? topics.count
        if index == topics.count {
            indices[name] = index
            // Many producers of a few records each must not all choose the same partition.
            let start = Int.random(in: 0..<count)
            topics.append(Topic(name: name, batchBytes: batchBytes, stickyPartition: start))
        }
        let isReplaced = topics[index].id != described.topicID
        for partition in topics[index].queues.count..<max(count, topics[index].queues.count) {
            let topicPartition = TopicPartition(topic: name, partition: Int32(partition))
            topics[index].queues.append(PartitionQueue(topicPartition))
        }
        if isReplaced {
            topics[index].batchBytes = batchBytes
            for partition in topics[index].queues.indices {
                topics[index].queues[partition].forgetAcknowledgement()
                topics[index].queues[partition].leader = -1
            }
        }
        // A broker that is behind may not know of the newest partitions.
        topics[index].partitionCount = isReplaced ? count : max(count, topics[index].partitionCount)
        topics[index].stickyPartition %= topics[index].partitionCount
        topics[index].id = described.topicID
        topics[index].refreshAt = refreshAt
        for partition in described.partitions where (0..<count).contains(Int(partition.index)) {
            let id = QueueID(topic: index, partition: Int(partition.index))
            let isNoWorse = self[id].leader < 0 || self[id].lastError != nil
            guard isNoWorse || partition.leaderEpoch >= self[id].leaderEpoch else { continue }
            if partition.leaderID >= 0, partition.leaderID != self[id].leader {
                self[id].retryAt = .distantPast
            }
            self[id].leader = partition.leaderID
            self[id].leaderEpoch = partition.leaderEpoch
        }
    }
}
