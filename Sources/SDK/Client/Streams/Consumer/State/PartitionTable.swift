internal import DequeModule
internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel

/// A partition's offset in one epoch of its position.
struct PartitionOffset: Sendable, Equatable {
    var partition: TopicPartition
    var epoch: Int
    var offset: Int64
}

/// A request to resolve a partition's position.
struct PositionQuery: Sendable, Equatable {
    var partition: TopicPartition
    var epoch: Int
    var lookup: PartitionState.Lookup
}

/// The batches that one fetch returned for one partition.
struct CompletedFetch: Sendable {
    /// The first offset to deliver.
    var start: PartitionOffset
    var nextOffset: Int64
    var batches: ArraySlice<RecordBatch>

    /// The memory that the batches keep alive, which includes aborted batches between them.
    var byteCount: Int
}

/// A consumer's partitions, their positions, and the fetched batches that are not processed yet.
///
/// A batch stays in the buffer until its records are processed, so an interrupted delivery resumes
/// without another fetch.
struct PartitionTable: Sendable {
    private let configuration: ConsumerConfiguration
    private var buffer: Deque<CompletedFetch> = []
    private(set) var states: [TopicPartition: PartitionState] = [:]
    private(set) var bufferedBytes = 0

    /// Each topic's latest ID, and the number of its partitions that existed when the consumer started.
    private var topics: [String: (id: KafkaUUID, priorPartitionCount: Int)] = [:]

    /// Increases whenever buffered records may have become invalid; epochs are drawn from it.
    private(set) var version = 0

    init(_ configuration: ConsumerConfiguration) { self.configuration = configuration }

    var assigned: Set<TopicPartition> { Set(states.keys) }

    var hasBufferedRecords: Bool { !buffer.isEmpty }

    /// Whether the configuration has end offsets, and every partition is processed up to its own.
    var isAtEnd: Bool {
        configuration.endOffsets != nil
            && states.allSatisfy { $0.value.progress?.processed ?? -1 >= stopOffset(of: $0.key) }
    }

    /// The topics that the positions belong to; an ID is zero if the broker gives none.
    var topicIDs: [String: KafkaUUID] { topics.mapValues(\.id) }

    private func stopOffset(of partition: TopicPartition) -> Int64 {
        configuration.endOffsets.map { $0[partition] ?? 0 } ?? .max
    }

    /// Adds the partitions that are not assigned yet.
    mutating func assign(_ partitions: some Sequence<TopicPartition>) throws(MartletError) {
        for partition in partitions where states[partition] == nil {
            version += 1
            states[partition] = PartitionState(position: .unknown(.committed), epoch: version)
            if configuration.groupID == nil { try startWithoutCommit(partition) }
        }
    }

    /// Notes a topic's metadata, with no partitions if it is missing, and restarts one that was recreated.
    mutating func observe(_ topic: String, id: KafkaUUID, partitionCount: Int) throws(MartletError)
    {
        guard let known = topics[topic] else { return topics[topic] = (id, partitionCount) }
        guard id != known.id, id != .zero, partitionCount > 0 else { return }
        topics[topic] = (id, 0)
        guard known.id != .zero else { return }
        guard configuration.offsetReset != .fail else {
            throw MartletError(
                .invalidOffset,
                "topic '\(topic)' was recreated, and offsetReset is .fail"
            )
        }
        for partition in assigned where partition.topic == topic {
            states[partition]?.committed = nil
            states[partition]?.origin = nil
            seek(partition, to: .unknown(.earliest))
        }
    }

    mutating func remove(_ partitions: Set<TopicPartition>) {
        for partition in partitions { states[partition] = nil }
        discardBuffer(of: partitions)
    }

    mutating func seek(_ partition: TopicPartition, to position: PartitionState.Position) {
        discardBuffer(of: [partition])
        states[partition]?.epoch = version
        states[partition]?.lostOffset = nil
        move(partition, to: position)
    }

    /// Returns every partition to the group's committed offset.
    mutating func rewind() {
        for partition in assigned { seek(partition, to: .unknown(.committed)) }
    }

    /// Stops fetching, and frees the partitions' share of the buffer for the others.
    mutating func pause(_ partitions: Set<TopicPartition>) {
        discardBuffer(of: partitions)
        for partition in partitions {
            states[partition]?.isPaused = true
            updateProgress(of: partition) { $0.fetched = $0.processed }
        }
    }

    mutating func resume(_ partitions: Set<TopicPartition>) {
        for partition in partitions { states[partition]?.isPaused = false }
    }

    mutating func setLeader(of partition: TopicPartition, to node: Int32?) {
        states[partition]?.leader = node
    }

    private mutating func discardBuffer(of partitions: Set<TopicPartition>) {
        version += 1
        buffer.removeAll { partitions.contains($0.start.partition) }
        bufferedBytes = buffer.reduce(0) { $0 + $1.byteCount }
    }

    private mutating func move(_ partition: TopicPartition, to position: PartitionState.Position) {
        guard var state = states[partition] else { return }
        state.position = position
        state.origin = state.origin ?? state.progress?.processed
        states[partition] = state
    }

    private mutating func updateProgress(
        of partition: TopicPartition,
        _ change: (inout PartitionState.Progress) -> Void
    ) {
        guard var progress = states[partition]?.progress else { return }
        change(&progress)
        progress.returned = max(progress.returned, progress.processed)
        progress.fetched = max(progress.fetched, progress.processed)
        states[partition]?.position = .known(progress)
    }
}

// Resolving positions.
extension PartitionTable {
    /// The unresolved positions whose partitions satisfy the condition.
    func queries(where isIncluded: (PartitionState) -> Bool) -> [PositionQuery] {
        states.compactMap { partition, state in
            guard let lookup = state.lookup, isIncluded(state) else { return nil }
            return PositionQuery(partition: partition, epoch: state.epoch, lookup: lookup)
        }
    }

    /// Applies a broker's answer, in which a negative offset means that there is none.
    mutating func resolve(_ query: PositionQuery, to offset: Int64) throws(MartletError) {
        let partition = query.partition
        guard let state = states[partition], state.epoch == query.epoch,
            state.lookup == query.lookup
        else { return }
        switch query.lookup {
        case .committed:
            states[partition]?.committed = offset < 0 ? nil : offset
            guard offset >= 0 else { return try startWithoutCommit(partition) }
            move(partition, to: .at(offset))
        case .earliest, .latest, .timestamp:
            move(partition, to: offset < 0 ? .unknown(.latest) : .at(offset))
        case .nearest(let wanted):
            move(partition, to: wanted < offset ? .at(offset) : .unknown(.notAfterEnd(wanted)))
        case .notAfterEnd(let wanted): move(partition, to: .at(min(wanted, offset)))
        }
    }

    /// Applies the reset policy after a broker has rejected a fetch as out of range.
    mutating func reset(after fetch: PartitionOffset) throws(MartletError) {
        guard isAwaited(fetch), let progress = states[fetch.partition]?.progress else { return }
        let lookup: PartitionState.Lookup
        switch configuration.offsetReset {
        case .earliest: lookup = .earliest
        case .latest: lookup = .latest
        case .nearest: lookup = .nearest(progress.returned)
        case .fail:
            throw MartletError(
                .invalidOffset,
                "offset \(fetch.offset) of \(fetch.partition) is out of range, and offsetReset is .fail"
            )
        }
        seek(fetch.partition, to: .unknown(lookup))
        states[fetch.partition]?.lostOffset = progress.returned
    }

    /// The offsets that a reset has passed over, once, when its new position is known.
    mutating func takeSkipped(of partition: TopicPartition) -> Range<Int64>? {
        guard let next = states[partition]?.progress?.returned,
            let lost = states[partition]?.lostOffset.take(), lost < next
        else { return nil }
        return lost..<next
    }

    private mutating func startWithoutCommit(_ partition: TopicPartition) throws(MartletError) {
        if let offset = states[partition]?.origin ?? configuration.initialOffsets[partition] {
            return move(partition, to: .at(offset))
        }
        switch configuration.offsetReset {
        case .earliest, .nearest: move(partition, to: .unknown(.earliest))
        case .latest:
            let isNew = partition.partition >= topics[partition.topic]?.priorPartitionCount ?? .max
            move(partition, to: .unknown(isNew ? .earliest : .latest))
        case .fail:
            throw MartletError(
                .invalidOffset,
                "\(partition) has no committed or initial offset, and offsetReset is .fail"
            )
        }
    }
}

// Fetching.
extension PartitionTable {
    var needsLeaders: Bool { states.values.contains { $0.leader == nil } }

    /// The size limit of one fetch response.
    ///
    /// Fetches start while the buffer is at most half full, and the leaders share the other half.
    var fetchBytes: Int {
        let leaders = Set(states.values.compactMap(\.leader))
        return configuration.maxBufferedBytes / 2 / max(1, leaders.count)
    }

    private var hasRoom: Bool { bufferedBytes <= configuration.maxBufferedBytes / 2 }

    /// Whether a leader has a position to resolve or a partition to fetch.
    func hasWork(for node: Int32) -> Bool {
        states.contains { partition, state in
            guard state.leader == node else { return false }
            if let lookup = state.lookup { return lookup != .committed }
            return hasRoom && fetchOffset(of: partition, state) != nil
        }
    }

    /// What to fetch from a leader now.
    func fetches(from node: Int32) -> [PartitionOffset] {
        guard hasRoom else { return [] }
        return states.compactMap { partition, state in
            guard state.leader == node, let offset = fetchOffset(of: partition, state) else {
                return nil
            }
            return PartitionOffset(partition: partition, epoch: state.epoch, offset: offset)
        }
    }

    private func fetchOffset(of partition: TopicPartition, _ state: PartitionState) -> Int64? {
        guard !state.isPaused, let offset = state.progress?.fetched,
            offset < stopOffset(of: partition)
        else { return nil }
        return offset
    }

    private func isAwaited(_ fetch: PartitionOffset) -> Bool {
        guard let state = states[fetch.partition] else { return false }
        return state.epoch == fetch.epoch && fetchOffset(of: fetch.partition, state) == fetch.offset
    }

    /// Buffers a response, unless its partition has moved, paused or gone since the request.
    mutating func append(_ response: CompletedFetch, endOffset: Int64) {
        guard isAwaited(response.start) else { return }
        var fetch = response
        let partition = fetch.start.partition
        states[partition]?.endOffset = endOffset
        fetch.nextOffset = min(fetch.nextOffset, stopOffset(of: partition))
        guard fetch.nextOffset > fetch.start.offset else { return }
        updateProgress(of: partition) { $0.fetched = fetch.nextOffset }
        buffer.append(fetch)
        bufferedBytes += fetch.byteCount
    }
}

// Delivering and committing.
extension PartitionTable {
    /// The oldest buffered fetches, up to about `recordCount` records, without their processed part.
    func upcoming(recordCount: Int) -> [CompletedFetch] {
        var fetches: [CompletedFetch] = []
        var remaining = recordCount
        for var fetch in buffer {
            guard remaining > 0 else { break }
            let processed = states[fetch.start.partition]?.progress?.processed ?? 0
            fetch.start.offset = min(max(fetch.start.offset, processed), fetch.nextOffset)
            for batch in fetch.batches {
                guard remaining > 0 else { break }
                remaining -= Int(batch.header.recordCount)
            }
            fetches.append(fetch)
        }
        return fetches
    }

    /// Records how far the application has come; offsets of earlier epochs are ignored.
    mutating func advance(processed: [PartitionOffset], returned: [PartitionOffset]) {
        for next in returned where states[next.partition]?.epoch == next.epoch {
            updateProgress(of: next.partition) { $0.returned = max($0.returned, next.offset) }
        }
        for next in processed where states[next.partition]?.epoch == next.epoch {
            updateProgress(of: next.partition) { $0.processed = max($0.processed, next.offset) }
        }
        releaseProcessed()
    }

    /// Counts every record that was returned to the application as processed.
    mutating func markReturnedAsProcessed() {
        for partition in assigned { updateProgress(of: partition) { $0.processed = $0.returned } }
        releaseProcessed()
    }

    /// Counts the records that were returned but not processed as never returned.
    mutating func takeBackUnprocessed() {
        for partition in assigned { updateProgress(of: partition) { $0.returned = $0.processed } }
    }

    private mutating func releaseProcessed() {
        while let first = buffer.first {
            let processed = states[first.start.partition]?.progress?.processed ?? .max
            guard first.nextOffset <= processed else {
                buffer[0].batches = first.batches.drop { $0.nextOffset <= processed }
                return
            }
            bufferedBytes -= buffer.removeFirst().byteCount
        }
    }

    /// The processed offsets that have changed since their partition's last commit.
    var uncommitted: [TopicPartition: Int64] {
        states.compactMapValues {
            $0.progress?.processed == $0.committed ? nil : $0.progress?.processed
        }
    }

    func hasUncommittedRecords(in partitions: Set<TopicPartition>) -> Bool {
        partitions.contains { partition in
            guard let state = states[partition], let progress = state.progress else { return false }
            return progress.returned != state.committed ?? state.origin
        }
    }

    /// Notes a commit.
    ///
    /// An offset beyond the processed one is noted as that one, so that the next automatic commit
    /// does not undo it.
    mutating func markCommitted(_ offsets: [TopicPartition: Int64]) {
        for (partition, offset) in offsets {
            let processed = states[partition]?.progress?.processed ?? offset
            states[partition]?.committed = min(offset, processed)
        }
    }
}
