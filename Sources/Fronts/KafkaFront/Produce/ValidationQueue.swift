internal import DequeModule
internal import MartletCompression
internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations
internal import MartletStorage
internal import MartletStreams

extension Limits {
    /// Bytes waiting for validation on a node above which no more requests are read from producers.
    static let validationBacklogBytes = 32 << 20

    /// Validation jobs in flight per shard; each holds one decompressed batch at a time.
    static let validationJobsMax = 2

    /// Batches in one job: enough to amortize the thread handoff when they are small.
    static let batchesPerValidationJobMax = 256

    /// Uncompressed bytes after which a job yields to other partitions.
    static let bytesPerValidationJob = 1 << 20
}

/// A batch whose records are valid, in the form in which it is stored.
struct ValidatedBatch: Sendable {
    let batch: RecordBatch

    /// The size of the batch as its producer sent it.
    let producedByteCount: Int

    /// The schema IDs that the registry must know; none unless the topic validates them.
    var schemaIDs = SchemaIDUses()
}

/// A producer's batch with a valid header, and the rules for its records.
struct ProducedBatch: Sendable {
    typealias Outcome = Result<ValidatedBatch, BatchError>

    let batch: RecordBatch
    let rules: ProduceRules

    /// When the request was read, in milliseconds since 1970.
    let receivedAt: Int64

    /// Returns the outcomes of a prefix of `batches`, at least one.
    static func validate(_ batches: [ProducedBatch], expandingTo bytesMax: Int) -> [Outcome] {
        var outcomes: [Outcome] = []
        var decodedBytes = 0
        for produced in batches where decodedBytes < Limits.bytesPerValidationJob {
            do throws(BatchError) {
                outcomes.append(.success(try produced.validated(upTo: bytesMax, &decodedBytes)))
            } catch {
                outcomes.append(.failure(error))
            }
        }
        return outcomes
    }

    /// The most that a new batch may decompress to, so that the smallest node can hold it and a copy.
    static func decompressedBytesMax(in image: MetadataImage?) -> Int {
        let nodeBytes = max(image?.smallestMemoryBytes ?? .max, MemoryPools.totalBytesMin)
        return min(
            MartletCompression.Limits.payloadBytesMax,
            MemoryPools.largeWorkBytes(ofTotal: nodeBytes) / 2
        )
    }

    /// It blocks only if the batch is compressed.
    ///
    /// An import is not held to `bytesMax`, because it carries what another cluster has accepted.
    func validated(
        upTo bytesMax: Int = MartletCompression.Limits.payloadBytesMax,
        _ decodedBytes: inout Int
    ) throws(BatchError) -> ValidatedBatch {
        let isImport = ImportEnvelope.isEnvelope(batch.bytes)
        return try DecompressionGate.run(
            isCompressed: isImport || batch.header.attributes.codec != CompressionCodec.none,
            upTo: isImport ? MartletCompression.Limits.payloadBytesMax : bytesMax
        ) { (limit) throws(BatchError) in
            try validated(decodedBytes: &decodedBytes, limit: limit)
        } isTooLarge: {
            if case .recordsTooLarge = $0 { true } else { false }
        }
    }

    /// Imported records keep their schema IDs unchecked: their schemas may be copied after them.
    private func validated(decodedBytes: inout Int, limit: Int) throws(BatchError) -> ValidatedBatch
    {
        let byteCount = batch.bytes.count
        if ImportEnvelope.isEnvelope(batch.bytes) {
            let imported = try ImportEnvelope.normalized(
                batch,
                decodedBytes: &decodedBytes,
                batchLimit: limit
            )
            return ValidatedBatch(batch: imported, producedByteCount: byteCount)
        }
        var schemaIDs = SchemaIDUses()
        let stored = try batch.normalized(
            under: rules,
            now: receivedAt,
            decodedBytes: &decodedBytes,
            schemaIDs: &schemaIDs,
            limit: limit
        )
        return ValidatedBatch(batch: stored, producedByteCount: byteCount, schemaIDs: schemaIDs)
    }
}

/// Batches that wait for a worker, in one FIFO queue per partition.
///
/// A partition is in at most one job at a time, which keeps its batches in order. Partitions take turns.
struct ValidationQueue {
    struct Entry {
        let append: PendingAppend
        let produced: ProducedBatch
    }

    /// Batches that one worker validates in order.
    struct Job {
        fileprivate(set) var entries: [Entry] = []
        fileprivate var groups: [GroupID] = []
    }

    /// A batch stays here until its outcome is known, and no queue is empty.
    private var queues: [GroupID: Deque<Entry>] = [:]

    /// Partitions with waiting batches that are in no job, next turn first.
    private var ready: Deque<GroupID> = []
    private var jobCount = 0
    private var account: BudgetAccount

    init(budget: SharedBudget) { account = BudgetAccount(budget) }

    /// Whether the holder's producers must pause.
    func isBacklogged(for holder: BudgetHolder) -> Bool {
        let (limit, held) = (
            min(Limits.validationBacklogBytes, account.limitBytes / 2), account.held(by: holder)
        )
        return held > 0 && holder.available(limit: limit, used: account.usedBytes, held: held) <= 0
    }

    func isFull(for holder: BudgetHolder) -> Bool { account.available(to: holder) <= 0 }

    var canStartJob: Bool { jobCount < Limits.validationJobsMax && !ready.isEmpty }

    func hasBatches(for group: GroupID) -> Bool { queues[group] != nil }

    mutating func append(_ entry: Entry) {
        let group = entry.append.group
        if !hasBatches(for: group) { ready.append(group) }
        queues[group, default: []].append(entry)
        account.add(entry.produced.batch.bytes.count, for: entry.append.holder)
    }

    /// Returns the next job, which must be passed to `finish` later.
    mutating func startJob() -> Job {
        precondition(canStartJob, "no validation job can start")
        jobCount += 1
        var job = Job()
        var bytes = 0
        while job.entries.count < Limits.batchesPerValidationJobMax,
            bytes < Limits.bytesPerValidationJob, let group = ready.popFirst()
        {
            let room = Limits.batchesPerValidationJobMax - job.entries.count
            let entries = queues[group, default: []].prefix(room)
            job.groups.append(group)
            job.entries += entries
            for entry in entries { bytes += entry.produced.batch.bytes.count }
        }
        return job
    }

    /// Removes the first `count` batches of a job; the others wait for a later job.
    mutating func finish(_ job: Job, count: Int) {
        jobCount -= 1
        var done: [GroupID: Int] = [:]
        for entry in job.entries.prefix(count) {
            done[entry.append.group, default: 0] += 1
            account.add(-entry.produced.batch.bytes.count, for: entry.append.holder)
        }
        ready.prepend(contentsOf: job.groups.filter { done[$0] == nil })
        for group in job.groups {
            guard let count = done[group] else { continue }
            queues[group]?.removeFirst(count)
            if queues[group]?.isEmpty == true { queues[group] = nil } else { ready.append(group) }
        }
    }
}
