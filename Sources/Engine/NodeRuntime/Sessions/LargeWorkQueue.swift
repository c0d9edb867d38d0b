internal import DequeModule
public import MartletGroups
internal import Synchronization

/// Admits work that holds much of a node's memory while it waits for I/O, such as a query.
///
/// Requests run in the order of their arrival, together while the pool has room for all that they ask for,
/// and otherwise alone. They therefore wait only for each other, and none may take a second lease.
public final class LargeWorkQueue: Sendable {
    private typealias Request = (byteCount: Int, continuation: CheckedContinuation<Void, Never>)

    /// The most that one piece of work should ask for.
    public let leaseBytesMax: Int
    private let charge: PoolCharge
    private let waiting = Mutex<Deque<Request>>([])

    public init(in pools: MemoryPools) {
        leaseBytesMax = pools.largeWorkBytes
        charge = PoolCharge(to: pools.requests)
    }

    public var waitingCount: Int { waiting.withLock { $0.count } }

    public func lease(_ byteCount: Int) async -> QueuedBudget.Lease {
        await withCheckedContinuation { continuation in
            waiting.withLock { waiting in
                waiting.append((byteCount, continuation))
                admit(from: &waiting)
                BudgetDelay.threads.note(if: !waiting.isEmpty)
            }
        }
        return QueuedBudget.Lease { self.release(byteCount) }
    }

    private func release(_ byteCount: Int) {
        waiting.withLock { waiting in
            charge.set(charge.byteCount - byteCount)
            admit(from: &waiting)
        }
    }

    private func admit(from waiting: inout Deque<Request>) {
        while let next = waiting.first,
            charge.byteCount == 0 || next.byteCount <= charge.pool.freeBytes
        {
            charge.set(charge.byteCount + next.byteCount)
            waiting.removeFirst().continuation.resume()
        }
    }
}
