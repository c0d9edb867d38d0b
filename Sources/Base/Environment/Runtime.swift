#if canImport(FoundationEssentials)
internal import FoundationEssentials
#else
internal import Foundation
#endif

/// Time, randomness and unstructured tasks for async code that also runs in the simulator.
///
/// They are the system's unless the current task has a `VirtualRuntime`.
public enum Runtime {
    /// The replacement for the system, which tasks inherit.
    @TaskLocal public static var virtual: (any VirtualRuntime)?

    private static let origin = ContinuousClock.now

    /// A reading of the monotonic clock, which is comparable only within one process.
    public struct Instant: InstantProtocol {
        fileprivate let elapsed: Swift.Duration

        public static var now: Self { Runtime.now }

        public func advanced(by duration: Swift.Duration) -> Self {
            Self(elapsed: elapsed + duration)
        }

        public func duration(to other: Self) -> Swift.Duration { other.elapsed - elapsed }

        public static func < (left: Self, right: Self) -> Bool { left.elapsed < right.elapsed }

        public static func + (left: Self, right: Swift.Duration) -> Self {
            left.advanced(by: right)
        }

        public static func - (left: Self, right: Swift.Duration) -> Self { left + (.zero - right) }

        public static func - (left: Self, right: Self) -> Swift.Duration {
            right.duration(to: left)
        }

        public static func += (left: inout Self, right: Swift.Duration) { left = left + right }
    }

    /// The system's secure generator, or the virtual runtime's seeded one.
    public struct Generator: RandomNumberGenerator, Sendable {
        public init() {}

        public func next() -> UInt64 { virtual?.nextRandom() ?? .random(in: .min ... .max) }
    }

    public static var now: Instant {
        Instant(elapsed: virtual?.elapsed ?? origin.duration(to: .now))
    }

    /// Milliseconds since 1970, by a clock that may jump in either direction.
    public static var wallMilliseconds: Int64 {
        virtual?.wallMilliseconds ?? Int64(Date().timeIntervalSince1970 * 1_000)
    }

    /// Suspends the task, or throws `CancellationError`.
    public static func sleep(for duration: Duration) async throws {
        guard let virtual else { return try await Task.sleep(for: duration) }
        try await virtual.sleep(for: duration)
    }

    public static func sleep(until deadline: Instant) async throws {
        try await sleep(for: deadline - now)
    }

    public static func random<Number: FixedWidthInteger>(in range: Range<Number>) -> Number {
        var generator = Generator()
        return .random(in: range, using: &generator)
    }

    public static func random<Number: FixedWidthInteger>(in range: ClosedRange<Number>) -> Number {
        var generator = Generator()
        return .random(in: range, using: &generator)
    }

    /// Starts an unstructured task, like `Task.init`, which would not inherit the virtual runtime's executor.
    @discardableResult
    public static func task<Value: Sendable>(
        @_inheritActorContext @_implicitSelfCapture _ body:
            sending @escaping @isolated(any) () async -> Value
    ) -> Task<Value, Never> {
        guard let virtual else { return Task(operation: body) }
        let task = Task(executorPreference: virtual) { await body() }
        virtual.track(task)
        return task
    }

    @discardableResult
    public static func task<Value: Sendable>(
        @_inheritActorContext @_implicitSelfCapture _ body:
            sending @escaping @isolated(any) () async throws -> Value
    ) -> Task<Value, any Error> {
        guard let virtual else { return Task(operation: body) }
        let task = Task(executorPreference: virtual) { try await body() }
        virtual.track(task)
        return task
    }

    /// Returns the result of `body`, or nil if it took longer than `limit`.
    ///
    /// At the limit, `body` is cancelled and awaited, so it may still have taken effect.
    public static func withTimeout<Value: Sendable>(
        _ limit: Duration,
        _ body: @escaping @Sendable () async throws -> Value
    ) async throws -> Value? {
        try await withThrowingTaskGroup(of: Value?.self) { group in
            group.addTask { .some(try await body()) }
            group.addTask {
                try await sleep(for: limit)
                return nil
            }
            defer { group.cancelAll() }
            return try await group.next() ?? nil
        }
    }
}

/// The clocks, randomness and executor of a simulated process.
public protocol VirtualRuntime: TaskExecutor {
    /// The monotonic time since an arbitrary origin.
    var elapsed: Duration { get }
    var wallMilliseconds: Int64 { get }
    func nextRandom() -> UInt64
    /// Suspends the task, or throws `CancellationError`; the duration may be negative.
    func sleep(for duration: Duration) async throws
    /// Registers an unstructured task, so that it can be cancelled when the simulation ends.
    func track<Value, Failure>(_ task: Task<Value, Failure>)
}
