internal import MartletResilience

extension Backoff {
    /// The delay after consecutive failures, which starts at 0.2 s.
    static func delay(afterFailures count: Int, max limit: Duration) -> Duration {
        exponential(initial: .milliseconds(100), maximum: limit, jitter: 0.2)
            .delay(beforeRetry: count + 1, using: RandomSource())
    }
}

/// When each key of a work queue is due; a key is held once, and is never handed out while it runs.
struct WorkSchedule<Key: Hashable> {
    typealias Instant = ContinuousClock.Instant

    static var retryDelayMax: Duration { .seconds(30) }

    private var due: [Key: Instant] = [:]
    private var running: Set<Key> = []
    private var failures: [Key: Int] = [:]

    var runningCount: Int { running.count }

    mutating func add(_ key: Key, at time: Instant) { due[key] = min(due[key] ?? time, time) }

    /// Starts up to `count` of the keys that are due, the longest overdue first.
    mutating func take(_ count: Int, now: Instant) -> [Key] {
        guard count > 0 else { return [] }
        let keys = due.filter { $0.value <= now && !running.contains($0.key) }
            .sorted { $0.value < $1.value }.prefix(count).map(\.key)
        for key in keys { due[key] = nil }
        running.formUnion(keys)
        return keys
    }

    mutating func finish(_ key: Key, _ result: WorkResult, now: Instant) {
        running.remove(key)
        let count = failures.removeValue(forKey: key) ?? 0
        switch result {
        case .done: break
        case .repeatAfter(let delay): add(key, at: now + delay)
        case .failed:
            failures[key] = count + 1
            add(key, at: now + Backoff.delay(afterFailures: count + 1, max: Self.retryDelayMax))
        }
    }
}

/// Whether and when a key is processed again.
public enum WorkResult: Sendable, Equatable {
    case done
    case repeatAfter(Duration)

    /// Repeats with a delay that doubles on each consecutive failure.
    case failed
}

/// Processes keys concurrently, but each key one at a time.
public actor WorkQueue<Key: Hashable & Sendable> {
    /// How late a delayed key can start.
    private static var tick: Duration { .milliseconds(250) }

    private var schedule = WorkSchedule<Key>()
    private let wakeUps = AsyncStream.makeStream(
        of: Void.self,
        bufferingPolicy: .bufferingNewest(1)
    )

    public init() {}

    /// A key that is running is processed again afterwards.
    public func add(_ keys: [Key]) {
        for key in keys { schedule.add(key, at: .now) }
        wakeUps.continuation.yield()
    }

    /// Runs until the task is cancelled.
    public func run(workers: Int, _ work: @escaping @Sendable (Key) async -> WorkResult) async {
        await withDiscardingTaskGroup { group in
            group.addTask { [continuation = wakeUps.continuation] in
                while (try? await Task.sleep(for: Self.tick)) != nil { continuation.yield() }
            }
            for await _ in wakeUps.stream {
                for key in schedule.take(workers - schedule.runningCount, now: .now) {
                    group.addTask { await self.finish(key, work(key)) }
                }
            }
        }
    }

    private func finish(_ key: Key, _ result: WorkResult) {
        schedule.finish(key, result, now: .now)
        wakeUps.continuation.yield()
    }
}
