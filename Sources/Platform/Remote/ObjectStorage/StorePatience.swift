internal import MartletEnvironment
internal import Synchronization

/// Lets the requests of one long operation outlast minutes of throttling or of an outage.
///
/// Outside such an operation, a request gives up after a few seconds, because somebody waits for it.
public final class StorePatience: Sendable {
    /// The patience of the current task and the tasks that it starts; nil asks for prompt answers.
    @TaskLocal public static var current: StorePatience?

    private static let pauseMax = Duration.seconds(15)

    private let window: Duration
    private let onWait: @Sendable (ObjectStoreError) -> Void

    /// Set once the operation is failing or cancelled, so that its cleanup does not wait again.
    private let isOver = Atomic(false)

    private init(window: Duration, onWait: @escaping @Sendable (ObjectStoreError) -> Void) {
        self.window = window
        self.onWait = onWait
    }

    /// Runs `body`, each of whose requests is repeated for up to `window`.
    ///
    /// `onWait` gets the error before each pause. The default window is shorter than a backup's lease.
    public static func run<Value>(
        window: Duration = .seconds(300),
        onWait: @escaping @Sendable (ObjectStoreError) -> Void = { _ in },
        _ body: () async throws -> Value
    ) async rethrows -> Value {
        let patience: StorePatience = StorePatience(window: window, onWait: onWait)
        return try await withTaskCancellationHandler {
            try await $current.withValue(patience, operation: body)
        } onCancel: {
            patience.isOver.store(true, ordering: .relaxed)
        }
    }

    /// The pause before another attempt at a request that began `elapsed` ago; nil if it must fail.
    ///
    /// Pauses grow with `elapsed`, and are random so that requests do not return together.
    public func pause(after error: ObjectStoreError, elapsed: Duration) -> Duration? {
        guard error.isTransient, !error.isFull else { return nil }
        if elapsed >= window { isOver.store(true, ordering: .relaxed) }
        guard !isOver.load(ordering: .relaxed) else { return nil }
        onWait(error)
        return min(elapsed, Self.pauseMax) * Runtime.random(in: 25...100) / 100
    }
}
