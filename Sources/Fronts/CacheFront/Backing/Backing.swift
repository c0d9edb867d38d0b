internal import MartletCacheStore
public import MartletController
internal import MartletEnvironment
internal import MartletModel
internal import MartletOperations
internal import Synchronization

/// A batch that needs a keyspace, or that waits for another's commit.
struct BackingJob: Sendable {
    let batch: Batch
    let deadline: Instant

    /// Whether it has only waited for another's commit, and may need no keyspace.
    let wasHeld: Bool
    let completion: @Sendable (BatchResult) -> Void

    /// Whether the job was in a round that a keyspace rejected, so that its first unit must run alone.
    var isSuspect = false
}

/// The backed prefixes of one tenant on one node, as other threads see them; a `BackingWorker` does the work.
final class Backing: Sendable {
    /// The unflushed writes to one keyspace.
    struct Unflushed: Sendable {
        let keyspace: String
        let count: Int

        /// When the flush of the oldest was due.
        let dueAt: Instant
    }

    /// What the worker has yet to look at.
    struct Inbox {
        var jobs: [BackingJob] = []
        var updates: [RangeWatch.Update] = []
        var ranges: (latest: [BackedRange], adopted: CheckedContinuation<Void, Never>)?

        /// Increases with each request for a flush.
        fileprivate(set) var flushNumber = 0
    }

    private struct State {
        var inbox = Inbox()
        var isSignalled = false
        var isClosed = false
        var waiter: CheckedContinuation<Void, Never>?
        var task: Task<Void, Never>?
        var flushedNumber = 0
        var unflushed: [Unflushed] = []
        var bytesElsewhere: [String: Int] = [:]
    }

    let tenant: TenantID
    let node: CacheNode
    let local: LocalNode
    private let state = Mutex(State())
    private let coherentUntil = Atomic<UInt64>(0)

    init(of tenant: TenantID, on node: CacheNode, via local: LocalNode) {
        (self.tenant, self.node, self.local) = (tenant, node, local)
        let task = Runtime.task { await BackingWorker(self).run() }
        state.withLock { $0.task = task }
    }

    /// The epoch in which this node got the tenant's keys; nil if it may not serve them now.
    var tenure: UInt64? {
        let now = node.now()
        return node.state.read { $0.tenure(of: tenant, at: now) }
    }

    /// Whether the watches are current enough for cached copies to be served.
    func isCoherent(at now: Instant) -> Bool {
        now.number < coherentUntil.load(ordering: .acquiring)
    }

    func setCoherent(until end: Instant) { coherentUntil.store(end.number, ordering: .releasing) }

    var unflushed: [Unflushed] { state.withLock { $0.unflushed } }

    var unflushedCount: Int { unflushed.reduce(0) { $0 + $1.count } }

    func report(_ unflushed: [Unflushed]) { state.withLock { $0.unflushed = unflushed } }

    func noteFlushed(upTo number: Int) { state.withLock { $0.flushedNumber = number } }

    /// By keyspace; see `StorageGauge`.
    var bytesElsewhere: [String: Int] {
        get { state.withLock { $0.bytesElsewhere } }
        set { state.withLock { $0.bytesElsewhere = newValue } }
    }

    /// Wakes the worker, unless it has ended; then it returns false and changes nothing.
    @discardableResult
    func post(_ change: (inout Inbox) -> Void = { _ in }) -> Bool {
        state.withLock { state in
            guard !state.isClosed else { return false }
            change(&state.inbox)
            state.isSignalled = true
            state.waiter.take()?.resume()
            return true
        }
    }

    /// Takes what has been posted, after waiting for that unless the worker is busy.
    func collect(waits: Bool) async -> (inbox: Inbox, isLast: Bool) {
        await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
            state.withLock { state in
                let isReady = !waits || state.isSignalled || state.isClosed
                if isReady { continuation.resume() } else { state.waiter = continuation }
            }
        }
        return state.withLock { state in
            state.isSignalled = false
            let empty = Inbox(flushNumber: state.inbox.flushNumber)
            return (exchange(&state.inbox, with: empty), state.isClosed)
        }
    }

    /// Waits until the acknowledged writes are flushed or lost, or no flush of this node makes progress.
    func drain() async {
        let delays = node.state.read { $0.ranges(of: tenant) }.contains {
            $0.delayMilliseconds != nil
        }
        var number = 0
        guard delays || unflushedCount > 0,
            post({
                $0.flushNumber += 1
                number = $0.flushNumber
            })
        else { return }
        var (least, deadline) = (Int.max, Instant.zero)
        while state.withLock({ $0.flushedNumber < number }), !Task.isCancelled {
            if case let now = node.now().instant, now >= deadline {
                guard case let count = node.unflushedCount, count < least else { return }
                (least, deadline) = (count, now + Limits.commandNanoseconds)
            }
            try? await Runtime.sleep(for: .milliseconds(2))
        }
    }

    static func drain(_ backings: [Backing]) async {
        await withDiscardingTaskGroup { tasks in
            for backing in backings { tasks.addTask { await backing.drain() } }
        }
    }

    /// Returns once no round of the former rules is in progress.
    func adopt(_ ranges: [BackedRange]) async {
        await withCheckedContinuation { (adopted: CheckedContinuation<Void, Never>) in
            if !post({ $0.ranges = (ranges, adopted) }) { adopted.resume() }
        }
    }

    /// Ends the worker after its round, or at once if this task is cancelled; what it has not flushed is lost.
    func close() async {
        let task = state.withLock { state in
            state.isClosed = true
            state.waiter.take()?.resume()
            return state.task.take()
        }
        await withTaskCancellationHandler {
            await task?.value
        } onCancel: {
            task?.cancel()
        }
    }

    /// Removes the cached copies of keys, and returns how many there were.
    @discardableResult
    func dropCopies(of names: [ByteSlice]) -> Int {
        let keys = names.filter { $0.count <= CacheKey.bytesMax }.map { CacheKey($0) }
        guard !keys.isEmpty else { return 0 }
        return node.state.withLock { state in
            keys.count { state.store.dropCopy(of: $0, of: tenant) }
        }
    }
}

extension CacheNode {
    /// The keys of write-back prefixes whose acknowledged writes are not in their keyspaces yet.
    public var unflushedCount: Int { backings.reduce(0) { $0 + $1.unflushedCount } }

    /// The acknowledged writes of write-back prefixes that this node has given up since it started.
    public var lostWriteCount: UInt64 { state.read { $0.lostWrites.count } }

    /// The keyspaces whose oldest unflushed write is overdue, whatever keeps it from being flushed.
    public var stalledFlushes: [(tenant: TenantID, keyspace: String, keyCount: Int)] {
        let now = now().instant
        return backings.flatMap { backing in
            backing.unflushed.filter { now > $0.dueAt + Limits.flushGraceNanoseconds }.map {
                (backing.tenant, $0.keyspace, $0.count)
            }
        }
    }
}
