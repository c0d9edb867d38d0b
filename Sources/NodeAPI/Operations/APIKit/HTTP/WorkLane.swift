internal import Dispatch
internal import MartletController
internal import MartletEnvironment
internal import MartletNodeRuntime
internal import NIOCore
internal import Synchronization

/// A serial queue for tenants' long computations, which has a thread while it has work.
///
/// Swift's shared threads are not preempted, so a few such computations there would stall every request
/// and health check. The kernel divides the processors fairly among lanes.
private final class WorkLane: TaskExecutor {
    /// Tenants whose IDs differ by a multiple of this share their lanes.
    private static let groupCount = 32
    private static let groups = (0..<groupCount).map { _ in
        (0..<max(1, System.coreCount / 2)).map { _ in WorkLane() }
    }

    private let queue = DispatchQueue(label: "tenant-work")
    private let jobCount = Atomic(0)

    static func leastBusy(of tenant: TenantID) -> WorkLane? {
        groups[Int(tenant.number) % groupCount].min {
            $0.jobCount.load(ordering: .relaxed) < $1.jobCount.load(ordering: .relaxed)
        }
    }

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        // The running job may be enqueueing its own continuation.
        BudgetDelay.threads.note(if: jobCount.add(1, ordering: .relaxed).oldValue > 1)
        queue.async {
            job.runSynchronously(on: self.asUnownedTaskExecutor())
            self.jobCount.subtract(1, ordering: .relaxed)
        }
    }
}

extension Caller {
    /// Runs a computation whose cost depends on the caller's input, on the threads of the caller's tenant.
    ///
    /// `body` must not call an actor, whose other callers would then wait for this tenant's threads.
    public func compute<Value>(_ body: () async throws -> Value) async throws -> Value {
        guard Runtime.virtual == nil else { return try await body() }
        return try await withTaskExecutorPreference(WorkLane.leastBusy(of: identity.tenant)) {
            try await body()
        }
    }

    /// The same for work that is linear in `byteCount`; a small amount costs less than the switch of threads.
    public func compute<Value>(
        onBytes byteCount: Int,
        _ body: () throws -> Value
    ) async throws -> Value {
        guard byteCount > APILimits.smallBodyBytes else { return try body() }
        return try await compute { try body() }
    }
}
