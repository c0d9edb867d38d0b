internal import Synchronization

/// The task-local time limit of a running ``Deadline`` or ``AttemptTimeout``.
final class TimeLimit: Sendable {
    @TaskLocal static var innermost: TimeLimit?

    private let clock: ResilienceClock
    private let expiry: Duration
    private let code: ResilienceError.Code
    private let parent: TimeLimit?

    /// An unstructured task inherits task-local values, but must not be bound by a finished call.
    private let hasEnded = Atomic(false)
    private let retriedError = Mutex<(any Error)?>(nil)

    private init(
        clock: ResilienceClock,
        expiry: Duration,
        code: ResilienceError.Code,
        parent: TimeLimit?
    ) {
        self.clock = clock
        self.expiry = expiry
        self.code = code
        self.parent = parent
    }

    /// The earliest limit of the current task: an inner limit is never later than an outer one.
    private static var current: TimeLimit? {
        var limit = innermost
        while limit?.hasEnded.load(ordering: .relaxed) == true { limit = limit?.parent }
        return limit
    }

    static var remaining: Duration? { current?.remaining }

    /// The error code of the current task's limit, if it has passed.
    static var expired: ResilienceError.Code? {
        current.flatMap { $0.remaining == .zero ? $0.code : nil }
    }

    /// Keeps the reason for a retry, which the limit's error would otherwise hide.
    static func noteRetry(after error: any Error) { current?.retriedError.withLock { $0 = error } }

    private var remaining: Duration { max(.zero, expiry - clock.now) }

    /// Runs an operation, and cancels it after `timeout` or at the inherited limit if that is earlier.
    static func enforce<Value: Sendable>(
        _ timeout: Duration,
        code: ResilienceError.Code,
        _ call: CallContext,
        _ operation: @escaping @Sendable (CallContext) async throws -> Value
    ) async throws -> Value {
        try Task.checkCancellation()
        let parent = current
        let allowed = min(timeout, parent?.remaining ?? timeout)
        let code = allowed < timeout ? .deadlineExceeded : code
        guard allowed > .zero else { throw call.reject(code) }

        let clock = call.clock
        let limit = TimeLimit(clock: clock, expiry: clock.now + allowed, code: code, parent: parent)
        defer { limit.hasEnded.store(true, ordering: .relaxed) }
        do {
            return try await clock.cancelling(at: limit.expiry) {
                try await $innermost.withValue(limit) { try await operation(call) }
            }
        } catch {
            guard limit.remaining == .zero else { throw error }
            // An inner policy may already have reported it.
            let reported = (error as? ResilienceError).flatMap { $0.code == code ? $0 : nil }
            if reported == nil { call.report(.failed(code)) }
            var failure = reported ?? ResilienceError(interruption: code, of: error)
            failure.earlierError = failure.earlierError ?? limit.retriedError.withLock { $0 }
            throw failure
        }
    }
}
