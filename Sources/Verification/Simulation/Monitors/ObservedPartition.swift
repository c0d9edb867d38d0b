internal import MartletCheckers
internal import MartletModel
internal import MartletStreams

/// What all replicas of one partition did, as seen from outside.
final class ObservedPartition {
    let group: GroupID
    let place: TopicPartition
    var log: PartitionObserver
    private var states = StatesByIndex()

    /// The highest log start of any replica, and the highest that a client has asked for.
    private(set) var logStart = Offset.zero
    var requestedStart = Offset.zero

    /// Whether a loss has been accepted, after which even local records may be fetched from the store.
    var isLossAccepted = false

    /// The remote segments and the local start at the highest index that any replica has applied.
    private(set) var remote = (
        index: LogIndex.zero, log: MartletStreams.Partition().remote, localStart: Offset.zero
    )

    /// The state at the highest index that any replica has applied, once it has a share group.
    private(set) var latest: (index: LogIndex, partition: MartletStreams.Partition)?

    /// The records of a dead-letter topic's partition.
    private(set) var deadLetters: [ObservedDeadLetter] = []

    /// When it was asked to be compacted how far, and for how long deletions are to be seen.
    private var compactions: [(end: Offset, time: UInt64)] = []
    private let tombstoneMilliseconds: Int64

    /// What was acknowledged and has not been seen in the log.
    private var promises: [RecordPromise] = []

    /// Up to where the log of each node's last boot was looked at.
    private var seen: [NodeID: (boot: UInt64, end: Offset)] = [:]

    init(group: GroupID, place: TopicPartition, tombstoneMilliseconds: Int64) {
        self.place = place
        self.group = group
        self.tombstoneMilliseconds = tombstoneMilliseconds
        log = PartitionObserver(name: "\(place.topic.text)-\(place.partition)")
    }

    /// Holds a replica against the others: what is new in its log, and all else that it knows.
    ///
    /// Where batches are, in memory or in segments, is a replica's own affair.
    func compare(
        _ partition: MartletStreams.Partition,
        at index: LogIndex,
        on node: NodeID,
        boot: UInt64,
        isThorough: Bool = false
    ) throws(Violation) {
        guard partition.localStartOffset <= partition.uploadStartOffset else {
            throw Violation(
                .tiering,
                "node \(node) deletes records of \(log.name) before their upload"
            )
        }
        logStart = max(logStart, partition.logStartOffset)
        if index > remote.index {
            let isTrimmed = partition.localStartOffset > partition.logStartOffset
            remote = (
                index, partition.remote, isTrimmed ? partition.localStartOffset : remote.localStart
            )
        }
        if partition.hasShareGroups, index > latest?.index ?? .zero { latest = (index, partition) }
        let known = seen[node]
        var offset = known?.boot == boot && !isThorough ? known?.end ?? .zero : .zero
        // A replica whose disk has lost records begins anew.
        offset = min(offset, partition.highWatermark)
        offset = max(offset, partition.memoryStartOffset, partition.logStartOffset)
        while offset < partition.highWatermark {
            let read: PartitionRead
            do throws(PartitionReadError) {
                read = try partition.read(
                    from: offset,
                    bytesMax: 1 << 20,
                    isolation: .readUncommitted
                )
            } catch {
                throw Violation(.offsetAgreement, "\(log.name) on node \(node): \(error)")
            }
            guard let last = read.batches.last else {
                throw Violation(
                    .offsetAgreement,
                    "\(log.name) has nothing at \(offset) on node \(node), and ends at "
                        + "\(partition.highWatermark)"
                )
            }
            for batch in read.batches { try observe(batch, on: node) }
            offset = last.lastOffset.next
        }
        seen[node] = (boot, offset)
        if partition.logStartOffset < offset, let last = log.batch(holding: offset + -1) {
            guard partition.latestEpoch == last.leaderEpoch else {
                throw Violation(
                    .offsetAgreement,
                    "\(log.name) is in epoch \(partition.latestEpoch) on node \(node), and its last "
                        + "batch is of \(last.leaderEpoch)"
                )
            }
        }
        try states.compare(Self.outline(of: partition), at: index, of: log.name, on: node)
    }

    private func observe(_ batch: StoredBatch, on node: NodeID) throws(Violation) {
        let isNew = batch.baseOffset == log.endOffset
        try log.holds(ObservedBatch(observing: batch), on: node)
        guard isNew, batch.header?.producerID == ProducerID.none else { return }
        deadLetters += (ObservedBatch.records(of: batch) ?? []).compactMap {
            ObservedDeadLetter($0)
        }
    }

    func promise(_ promise: RecordPromise) { promises.append(promise) }

    /// Whether records that a majority had in memory are where they were to be, as far as the log goes.
    ///
    /// In the end, all of them are looked for. Gives how many have gone with processes that died, of which
    /// there were `deaths` up to now.
    func keepPromises(deaths: Int, inTheEnd: Bool = false) throws(Violation) -> Int {
        var lostCount = 0
        for promise in promises where inTheEnd || promise.offset < log.endOffset {
            do throws(Violation) {
                try log.acknowledged(0, of: promise.source, at: promise.offset)
            } catch {
                guard promise.deaths < deaths else { throw error }
                lostCount += 1
            }
        }
        promises.removeAll { inTheEnd || $0.offset < log.endOffset }
        return lostCount
    }

    /// A compaction of remote segments, whose tombstones have their own clock.
    func noteRemoteCompaction(before end: Offset, at time: UInt64) {
        compactions.append((end, time))
    }

    func noteCompaction(before end: Offset, at time: UInt64) {
        guard !compactions.contains(where: { $0.end >= end }) else { return }
        compactions.append((end, time))
    }

    /// What may be gone by now, by clocks that run half as fast again.
    func compactionBounds(at time: UInt64) -> CompactionBounds {
        let stay = UInt64(tombstoneMilliseconds) * 1_000_000 * 6 / 10
        let old = compactions.lazy.filter { $0.time + stay <= time }
        return CompactionBounds(
            end: compactions.map(\.end).max() ?? .zero,
            tombstonesEnd: old.map(\.end).max() ?? .zero
        )
    }

    /// Everything but batches, as a snapshot has it.
    private static func outline(of partition: MartletStreams.Partition) -> UInt32 {
        var partition = partition
        // Each replica compacts when it likes, and then forgets who was aborted there; that decides, too,
        // when it forgets those before the log start, of whom nobody is told.
        partition.forgetCompacted(before: max(partition.compaction.end, partition.logStartOffset))
        var chunks = PartitionChunks(partition, batchesFrom: partition.highWatermark)
        var checksum = CRC32C()
        while let chunk = chunks.next() { checksum.add(chunk) }
        return checksum.value
    }
}

/// What all replicas of one coordinator came to.
struct ObservedCoordinator {
    let group: GroupID
    private var states = StatesByIndex()

    /// The latest generation of the run's consumers that was assigned, and where in the log.
    private var latest: (index: LogIndex, generation: Int32) = (.zero, 0)

    init(group: GroupID) { self.group = group }

    mutating func compare(
        _ state: CoordinatorState,
        at index: LogIndex,
        on node: NodeID
    ) throws(Violation) {
        if index > latest.index {
            let generation = state.group(GroupMember.group)?.record?.generation.number ?? 0
            guard generation >= latest.generation else {
                throw Violation(
                    .memberExclusivity,
                    "generation \(generation) is assigned behind \(latest.generation)"
                )
            }
            latest = (index, generation)
        }
        var chunks = CoordinatorChunks(state)
        var checksum = CRC32C()
        while let chunk = chunks.next() { checksum.add(chunk) }
        try states.compare(checksum.value, at: index, of: "coordinator \(group)", on: node)
    }
}

/// The hash of a state by applied index, to which every replica must come.
private struct StatesByIndex {
    /// Looked up only.
    private var hashes: [LogIndex: UInt32] = [:]

    mutating func compare(
        _ hash: UInt32,
        at index: LogIndex,
        of name: String,
        on node: NodeID
    ) throws(Violation) {
        let known = hashes[index]
        if known == nil { hashes[index] = hash }
        guard known == nil || known == hash else {
            throw Violation(
                .snapshotEquality,
                "node \(node)'s state of \(name) at index \(index) differs from another's"
            )
        }
    }
}
