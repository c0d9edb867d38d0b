import Logging
import MartletClient
import Synchronization
import Testing

/// Runs `body` with a client of the shared cluster and a name that no other test uses.
func withCoordination(
    _ body: (CoordinationClient, _ name: String) async throws -> Void
) async throws {
    try await CoordinationClient.withClient(configuration: .patient) {
        try await body($0, uniqueName("coordination"))
    }
}

extension ClientConfiguration {
    /// The shared cluster's configuration, with timeouts that a loaded machine meets.
    static var patient: ClientConfiguration { SharedCluster.coordinationConfiguration.patient }

    var patient: ClientConfiguration {
        var configuration = self
        configuration.timeouts = Timeouts(connect: .seconds(20), request: .seconds(60))
        configuration.logger.logLevel = .error
        return configuration
    }
}

/// The `MartletError` that `body` throws, or nil if it succeeds.
func coordinationFailure<Value>(_ body: () async throws -> Value) async throws -> MartletError? {
    do {
        _ = try await body()
        return nil
    } catch {
        return try #require(error as? MartletError, "\(error)")
    }
}

/// Suspends until the task is cancelled.
func waitForCancellation() async throws {
    let (stream, continuation) = AsyncStream.makeStream(of: Void.self)
    for await _ in stream {}
    continuation.finish()
    throw CancellationError()
}

/// Cancels `scope` once it calls its argument, which then runs `cleanup` uncancelled.
func cancelling(
    _ scope:
        @escaping @Sendable (_ body: @escaping @Sendable () async throws -> Void) async throws ->
        Void,
    cleanup: @escaping @Sendable () async throws -> Void
) async throws {
    let starts = EventLog<Bool>()
    let task = Task {
        try await scope {
            starts.append(true)
            try? await waitForCancellation()
            try await Task { try await cleanup() }.value
        }
    }
    do {
        defer { task.cancel() }
        try await starts.element(at: 0)
    }
    try await task.value
}

/// Values that concurrent tasks record, in order.
final class EventLog<Element: Sendable>: Sendable {
    private let elements = Mutex<[Element]>([])

    var all: [Element] { elements.withLock { $0 } }

    func append(_ element: Element) { elements.withLock { $0.append(element) } }

    /// Waits until an element has been recorded, and returns it.
    @discardableResult
    func element(at index: Int) async throws -> Element {
        try await eventually("element \(index) of the log") { all.count > index }
        return all[index]
    }
}
