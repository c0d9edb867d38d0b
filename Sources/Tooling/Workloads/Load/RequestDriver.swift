internal import MartletClientCore
internal import Synchronization

/// Sends a load loop's operations from tasks, retries them through failovers, and records their outcomes.
final class RequestDriver: Sendable {
    /// Makes one attempt at a request.
    typealias Send = @Sendable (RequestMix.Request) async throws -> Void

    private static let openLoopConcurrency = 4_096
    private static let closedLoopConcurrency = 64

    /// Values in flight above which the default concurrency is lowered.
    private static let bytesInFlightMax = 256 << 20

    /// The longest sleep before the stop flag is checked again.
    private static let napNanoseconds: UInt64 = 100_000_000

    private let workload: Workload
    private let recorder: Recorder
    private let stop: StopFlag
    private let timeoutSeconds: Int64
    private let send: Send
    private let loop: Mutex<LoadLoop>
    private let unsent = Atomic(0)

    /// Starts the schedule; `timeoutSeconds` limits one attempt, and how far the load may overrun.
    init(
        _ workload: Workload,
        _ recorder: Recorder,
        stop: StopFlag = StopFlag(),
        timeoutSeconds: Int64,
        send: @escaping Send
    ) {
        self.workload = workload
        self.recorder = recorder
        self.stop = stop
        self.timeoutSeconds = timeoutSeconds
        self.send = send
        loop = Mutex(LoadLoop(workload, start: Uptime.now))
    }

    private var concurrency: Int {
        let sizes = workload.topics.map { $0.valueBytes.upperBound * $0.batchRecords }
        let largest = max(1, workload.keys.valueBytes.upperBound, sizes.max() ?? 0)
        let wanted = workload.rate == nil ? Self.closedLoopConcurrency : Self.openLoopConcurrency
        return workload.concurrency ?? min(wanted, Self.bytesInFlightMax / largest)
    }

    /// Returns once every started operation has ended, with the number that were never started.
    func run() async -> Int {
        await withTaskGroup(of: Void.self) { tasks in
            var room = concurrency
            repeat {
                if room == 0, await tasks.next() != nil { room += 1 }
                await sleep(until: loop.withLock { min($0.due, $0.end) })
                guard let first = next() else { continue }
                room -= 1
                tasks.addTask {
                    await self.perform(first)
                    while let request = self.next() { await self.perform(request) }
                }
            } while !stop.isSet && !loop.withLock({ $0.isOver(at: Uptime.now) })
        }
        // An open loop lasts for its duration, also if its last operation comes earlier.
        if workload.count == nil { await sleep(until: loop.withLock { $0.end }) }
        return unsent.load(ordering: .relaxed)
    }

    private func next() -> RequestMix.Request? {
        loop.withLock { loop in
            let now = Uptime.now
            guard !stop.isSet, loop.isDue(at: now) else { return nil }
            let overrunSeconds = (now - min(now, loop.end)) / 1_000_000_000
            guard overrunSeconds >= timeoutSeconds else { return loop.take(at: now) }
            unsent.add(loop.abandon(at: now), ordering: .relaxed)
            return nil
        }
    }

    private func sleep(until time: UInt64) async {
        while case let now = Uptime.now, now < time, !stop.isSet {
            let nap = Duration.nanoseconds(min(time - now, Self.napNanoseconds))
            guard (try? await Task.sleep(for: nap, tolerance: .zero)) != nil else {
                return stop.set()
            }
        }
    }

    private func perform(_ request: RequestMix.Request) async {
        recorder.state.withLock { $0.startDelay.record(Uptime.since(request.intended)) }
        func countRetry() { recorder.update(request.operation) { $0.retries += 1 } }
        do {
            // Twice the timeout, so that a request to a silent node is repeated on another.
            try await Failover.retry(for: 2 * timeoutSeconds, onRetry: countRetry) {
                try await send(request)
            }
            let latency = Uptime.since(request.intended)
            recorder.update(request.operation) {
                $0.completed += 1
                $0.latency.record(latency)
            }
        } catch {
            recorder.update(request.operation) {
                $0.fail(Failover.reason(error))
                if Failover.isDenial(error) { $0.denial = Failover.reason(error) }
            }
            // Without a duration, each remaining operation would wait as long for a lost cluster.
            guard workload.count != nil, Failover.isTransient(error) else { return }
            unsent.add(loop.withLock { $0.abandon(at: Uptime.now) }, ordering: .relaxed)
        }
    }
}
