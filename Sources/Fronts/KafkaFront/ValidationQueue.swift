internal import Bytes
internal import Compression
internal import Coordinators
internal import Groups
internal import Model
internal import NIOCore
internal import Streams

extension Limits {
    /// Bytes waiting for validation above which no more requests are read from producers.
    static let validationBacklogBytes = 32 << 20

    /// Validation jobs in flight; each holds one decompressed batch at a time.
    static let validationJobsMax = 2

    /// Batches in one job: enough to amortize the thread handoff when they are small.
    static let batchesPerValidationJobMax = 256

    /// Uncompressed bytes after which a job yields to other partitions.
    static let bytesPerValidationJob = 1 << 20
}

/// A producer's batch with a valid header, and everything needed to validate and propose it.
struct ProducedBatch: Sendable {
    let part: PartKey
    let batch: RecordBatch
    let rules: ProduceRules

    /// When the request was read, in milliseconds since 1970.
    let receivedAt: Int64
    let place: TopicPartition
    let group: GroupID
    let transactionalID: ByteSlice?
    let durability: Durability

    /// The version of the Produce request.
    let version: Int16
}

/// Batches that one worker validates in order.
struct ValidationJob: Sendable {
    typealias Outcome = Result<RecordBatch, BatchError>

    fileprivate(set) var batches: [ProducedBatch] = []
    fileprivate var groups: [GroupID] = []

    /// Returns the outcomes of a prefix of `batches`, at least one.
    func run() -> [Outcome] {
        var outcomes: [Outcome] = []
        var decodedBytes = 0
        for produced in batches where decodedBytes < Limits.bytesPerValidationJob {
            do throws(BatchError) {
                let batch = try produced.batch.normalized(
                    under: produced.rules,
                    now: produced.receivedAt,
                    decodedBytes: &decodedBytes
                )
                outcomes.append(.success(batch))
            } catch {
                outcomes.append(.failure(error))
            }
        }
        return outcomes
    }
}

/// Batches that wait for a worker, in one FIFO queue per partition.
///
/// A partition is in at most one job at a time, which keeps its batches in order. Partitions take turns.
struct ValidationQueue {
    /// The front's event loop, to which jobs report; known once a producer has connected.
    var loop: (any EventLoop)?

    /// A batch stays here until its outcome is known.
    ///
    /// No queue is empty.
    private var waiting: [GroupID: [ProducedBatch]] = [:]

    /// Partitions with waiting batches that are in no job, next turn first.
    private var ready: ArraySlice<GroupID> = []
    private var jobCount = 0
    private var byteCount = 0

    var isBacklogged: Bool { byteCount >= Limits.validationBacklogBytes }
    var isFull: Bool { byteCount >= Limits.inspectedBytesMax }

    func hasBatches(for group: GroupID) -> Bool { waiting[group] != nil }

    mutating func append(_ produced: ProducedBatch) {
        if !hasBatches(for: produced.group) { ready.append(produced.group) }
        waiting[produced.group, default: []].append(produced)
        byteCount += produced.batch.bytes.count
    }

    /// Returns the next job, which must be passed to `finish` later; nil if none can start now.
    mutating func nextJob() -> ValidationJob? {
        guard jobCount < Limits.validationJobsMax, !ready.isEmpty else { return nil }
        jobCount += 1
        var job = ValidationJob()
        var bytes = 0
        while job.batches.count < Limits.batchesPerValidationJobMax,
            bytes < Limits.bytesPerValidationJob, let group = ready.popFirst()
        {
            let room = Limits.batchesPerValidationJobMax - job.batches.count
            let batches = waiting[group, default: []].prefix(room)
            job.groups.append(group)
            job.batches += batches
            for produced in batches { bytes += produced.batch.bytes.count }
        }
        return job
    }

    /// Removes the first `count` batches of a job.
    ///
    /// The others wait for a later job.
    mutating func finish(_ job: ValidationJob, count: Int) {
        jobCount -= 1
        var done: [GroupID: Int] = [:]
        for produced in job.batches.prefix(count) {
            done[produced.group, default: 0] += 1
            byteCount -= produced.batch.bytes.count
        }
        ready.insert(contentsOf: job.groups.filter { done[$0] == nil }, at: ready.startIndex)
        for group in job.groups {
            guard let count = done[group] else { continue }
            waiting[group]?.removeFirst(count)
            if waiting[group]?.isEmpty == true { waiting[group] = nil } else { ready.append(group) }
        }
    }
}
