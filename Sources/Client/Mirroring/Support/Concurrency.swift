internal import FoundationEssentials
internal import MartletClientCore
internal import Synchronization

/// Exponential backoff with jitter, from 0.1 to 5 seconds.
struct Backoff {
    private var milliseconds = 100

    mutating func reset() { self = Backoff() }

    mutating func wait() async {
        await pause(.milliseconds(Int.random(in: milliseconds / 2...milliseconds)))
        milliseconds = min(2 * milliseconds, 5_000)
    }
}

/// Sleeps, and returns early if the task is cancelled.
func pause(_ duration: Duration) async { try? await Task.sleep(for: duration) }

/// Milliseconds since 1970.
func wallTime() -> Int64 { Date().milliseconds }

extension Array where Element: Sendable {
    /// Like `map`, with up to `Limits.concurrentCallsMax` calls at a time.
    func concurrentMap<Value: Sendable>(
        _ body: @escaping @Sendable (Element) async throws -> Value
    ) async throws -> [Value] {
        try await withThrowingTaskGroup(of: (Int, Value).self) { group in
            var results: [(Int, Value)] = []
            for (index, element) in enumerated() {
                if index >= Limits.concurrentCallsMax, let result = try await group.next() {
                    results.append(result)
                }
                group.addTask { (index, try await body(element)) }
            }
            for try await result in group { results.append(result) }
            return results.sorted { $0.0 < $1.0 }.map(\.1)
        }
    }
}

extension Array {
    func chunks(of size: Int) -> [[Element]] {
        stride(from: 0, to: count, by: size).map { Array(self[$0...].prefix(size)) }
    }
}

/// Bytes that tasks reserve in the order in which they ask.
final class MemoryBudget: Sendable {
    private struct State {
        var available: Int
        var waiters: [(bytes: Int, continuation: CheckedContinuation<Void, Never>)] = []
    }

    private let state: Mutex<State>

    init(bytes: Int) { state = Mutex(State(available: bytes)) }

    /// Runs `body` once `bytes`, which must not exceed the budget, are free.
    func reserving<Value>(_ bytes: Int, _ body: () async throws -> Value) async throws -> Value {
        await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
            state.withLock { $0.waiters.append((bytes, continuation)) }
            release(0)
        }
        defer { release(bytes) }
        try Task.checkCancellation()
        return try await body()
    }

    private func release(_ bytes: Int) {
        let admitted = state.withLock { state in
            state.available += bytes
            var admitted: [CheckedContinuation<Void, Never>] = []
            while let first = state.waiters.first, first.bytes <= state.available {
                state.available -= first.bytes
                admitted.append(state.waiters.removeFirst().continuation)
            }
            return admitted
        }
        for continuation in admitted { continuation.resume() }
    }
}
