internal import MartletClientCore
internal import MartletCompression
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// Reads one partition of the source under one leader epoch.
///
/// A log can be truncated only when its leader changes. Every fetch then fails, and the copier compares
/// the two logs again.
struct SourcePartition {
    let client: any KafkaCluster
    let partition: MartletClientCore.TopicPartition
    let topicID: KafkaUUID
    let leader: Int32
    let epoch: Int32

    func logStart() async throws -> Int64 { try await offset(at: -2) }

    func highWatermark() async throws -> Int64 { try await offset(at: -1) }

    func fetch(
        from position: Int64,
        before end: Int64 = .max,
        bytesMax: Int
    ) async throws -> CommittedBatches {
        let wanted = FetchRequest.Partition(
            index: partition.index,
            currentLeaderEpoch: epoch,
            fetchOffset: position,
            partitionMaxBytes: Int32(bytesMax)
        )
        let topic = FetchRequest.Topic(
            name: ByteSlice(partition.topic),
            topicID: topicID,
            partitions: [wanted]
        )
        let request = FetchRequest(
            maxWaitMs: 0,
            minBytes: 1,
            maxBytes: Int32(bytesMax),
            isolationLevel: 1,
            topics: [topic]
        )
        let response: FetchResponse = try await client.send(
            request,
            at: leader,
            versionLimit: request.versionLimit
        ).get()
        try response.errorCode.require("the source")
        guard let answer = response.topics.first?.partitions.first else {
            throw KafkaClientError.invalidResponse("Fetch lacks the requested partition")
        }
        guard answer.errorCode == KafkaErrorCode.none else {
            throw answer.errorCode.fetchError(of: "offset \(position) of the source")
        }
        return try CommittedBatches(answer, from: position, before: end, codecs: .system)
    }

    /// Checks that `last` is still the source's last record before `position`.
    ///
    /// Returns false if that cannot be told, because retention or compaction may have deleted it.
    @discardableResult
    func verify(
        _ last: RecordFingerprint,
        before position: Int64,
        isCompacted: Bool
    ) async throws -> Bool {
        let found: CommittedBatches
        do {
            found = try await fetch(
                from: last.offset,
                before: position,
                bytesMax: MirrorLimits.fetchBytes.lowerBound
            )
        } catch {
            guard error.kafkaCode == .offsetOutOfRange else { throw error }
            return false
        }
        let records = try found.batches.prefix(2).flatMap { try $0.decodedRecords() }
            .map(RecordFingerprint.init).filter { $0.offset < position }
        // A new leader may not have committed the record yet.
        guard !records.isEmpty || found.nextOffset > last.offset else { return false }
        // Either side may have compacted records that the other still has.
        let isSame =
            isCompacted
            ? records.allSatisfy { $0.offset != last.offset || $0 == last } : records == [last]
        guard isSame else { throw MirrorError.truncated(at: position) }
        return records.contains(last)
    }

    private func offset(at timestamp: Int64) async throws -> Int64 {
        let wanted = ListOffsetsRequest.Partition(
            index: partition.index,
            currentLeaderEpoch: epoch,
            timestamp: timestamp
        )
        let topic = ListOffsetsRequest.Topic(name: ByteSlice(partition.topic), partitions: [wanted])
        let response: ListOffsetsResponse = try await client.call(
            ListOffsetsRequest(replicaID: -1, topics: [topic], timeoutMs: 30_000),
            at: leader
        )
        let answer = response.topics.first?.partitions.first
        try (answer?.errorCode ?? .unknownServerError).require("the source")
        guard let offset = answer?.offset, offset.isPosition else {
            throw KafkaClientError.invalidResponse("ListOffsets lacks the offset")
        }
        return offset
    }
}
