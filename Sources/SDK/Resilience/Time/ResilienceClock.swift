internal import Synchronization

/// A clock that keeps its own timers, so that waiting needs no extra task.
protocol TimerScheduler: AnyObject, Sendable {
    /// The time since the clock's origin.
    var elapsed: Duration { get }

    /// Arranges for the waiter to fire when it is due.
    func schedule(_ waiter: Waiter)

    /// Forgets the waiter, if it has not fired.
    func unschedule(_ waiter: Waiter)
}

extension TimerScheduler {
    /// Waits until a time, or throws `CancellationError`.
    func wait(until time: Duration) async throws {
        try Task.checkCancellation()
        let waiter = Waiter(due: time)
        schedule(waiter)
        let fired = await withTaskCancellationHandler {
            await waiter.wait()
        } onCancel: {
            unschedule(waiter)
            waiter.finish(fired: false)
        }
        guard fired else { throw CancellationError() }
    }
}

/// A type-erased `Clock` whose instants are durations since an arbitrary origin.
public struct ResilienceClock: Sendable {
    private enum Source {
        case scheduler(any TimerScheduler)
        case other(any ErasedClock)
    }

    private let source: Source

    /// Wraps a clock.
    ///
    /// - Parameter clock: Any clock that measures `Duration`. All wrappers of it have the same origin.
    public init(_ clock: some Clock<Duration>) {
        if clock is ContinuousClock {
            source = .scheduler(SystemTimer.shared)
        } else if let scheduler = clock as? any TimerScheduler {
            source = .scheduler(scheduler)
        } else {
            source = .other(OffsetClock(clock))
        }
    }

    /// The time since the origin.
    public var now: Duration {
        switch source {
        case .scheduler(let scheduler): scheduler.elapsed
        case .other(let clock): clock.elapsed
        }
    }

    /// Suspends the task for a duration.
    ///
    /// - Parameter duration: The minimum time to wait.
    /// - Throws: `CancellationError` if the task is cancelled.
    public func sleep(for duration: Duration) async throws {
        try await sleep(until: now + duration)
    }

    /// Suspends the task until a time.
    ///
    /// - Parameter time: The value of ``now`` to wait for.
    /// - Throws: `CancellationError` if the task is cancelled.
    public func sleep(until time: Duration) async throws {
        switch source {
        case .scheduler(let scheduler): try await scheduler.wait(until: time)
        case .other(let clock): try await clock.wait(until: time)
        }
    }

    /// Runs an operation in a child task, cancels it at `time`, and returns its result in any case.
    func cancelling<Value: Sendable>(
        at time: Duration,
        _ operation: @escaping @Sendable () async throws -> Value
    ) async throws -> Value {
        try await withThrowingTaskGroup(of: Value?.self) { group in
            let timer = Waiter(due: time)
            switch source {
            case .scheduler(let scheduler):
                scheduler.schedule(timer)
            case .other(let clock):
                group.addTask {
                    if (try? await clock.wait(until: time)) != nil { timer.finish(fired: true) }
                    return nil
                }
            }
            group.addTask {
                defer { timer.finish(fired: false) }
                return .some(try await operation())
            }
            let expired = await timer.wait()
            if case .scheduler(let scheduler) = source, !expired {
                scheduler.unschedule(timer)
            } else {
                group.cancelAll()
            }
            while let result = try await group.next() {
                if let result { return result }
            }
            preconditionFailure("the operation's task returns a value or throws")
        }
    }
}

private protocol ErasedClock: Sendable {
    var elapsed: Duration { get }
    func wait(until time: Duration) async throws
}

/// The first instant seen of each type, so that pipelines that share a policy agree on the time.
private let origins = Mutex<[ObjectIdentifier: any Sendable]>([:])

private struct OffsetClock<Base: Clock<Duration>>: ErasedClock {
    private let base: Base
    private let origin: Base.Instant

    init(_ base: Base) {
        let key = ObjectIdentifier(Base.Instant.self)
        let now = base.now
        self.base = base
        origin = origins.withLock { origins in
            let origin = origins[key] as? Base.Instant ?? now
            origins[key] = origin
            return origin
        }
    }

    var elapsed: Duration { origin.duration(to: base.now) }

    func wait(until time: Duration) async throws {
        try await base.sleep(until: origin.advanced(by: time), tolerance: nil)
    }
}
