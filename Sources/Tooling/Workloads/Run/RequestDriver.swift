internal import MartletClientCore
internal import Synchronization

/// Starts a workload's operations on schedule, and records their outcomes.
struct RequestDriver: Sendable {
    typealias Send =
        @Sendable (_ request: RequestMix.Request, _ link: Int, _ intended: UInt64) async throws ->
        Void

    private static let openLoopConcurrency = 4_096
    private static let closedLoopConcurrency = 64

    /// Values in flight above which the default concurrency is lowered.
    private static let bytesInFlightMax = 256 << 20

    /// The longest sleep before the stop flag is checked again.
    private static let napNanoseconds: UInt64 = 100_000_000

    let workload: Workload
    let recorder: Recorder
    let stop: StopFlag

    /// The timeout of one attempt, and how far the run may overrun its duration.
    let timeoutSeconds: Int64
    let send: Send

    private var concurrency: Int {
        let sizes = workload.topics.map { $0.valueBytes.upperBound * $0.batchRecords }
        let largest = max(1, workload.keys.valueBytes.upperBound, sizes.max() ?? 0)
        let wanted = workload.rate == nil ? Self.closedLoopConcurrency : Self.openLoopConcurrency
        return workload.concurrency ?? min(wanted, Self.bytesInFlightMax / largest)
    }

    /// Returns once every started operation has ended, with the number that were never started.
    func run() async -> Int {
        let start = recorder.now
        let end = start + UInt64(workload.seconds * 1e9)
        let cutoff = end + UInt64(timeoutSeconds) * 1_000_000_000
        let concurrency = concurrency
        var mix = RequestMix(workload)
        var schedule = workload.rate.map {
            ArrivalSchedule(rate: $0, bursts: workload.bursts, seed: workload.seed)
        }
        return await withTaskGroup(of: Void.self) { tasks in
            for number in 0... {
                // An operation that waits here keeps its intended time, so the wait counts as latency.
                if number >= concurrency { await tasks.next() }
                let offset = schedule?.next()
                let intended = offset.map { start + UInt64($0 * 1e9) } ?? recorder.now
                await sleep(until: min(intended, end))
                guard intended < end, !stop.isSet else { break }
                guard recorder.now < cutoff else {
                    return max(1, Int(Double(end - intended) / 1e9 * workload.meanRate))
                }
                let request = mix.next()
                tasks.addTask { await perform(request, link: number, intended: intended) }
            }
            return 0
        }
    }

    private func sleep(until time: UInt64) async {
        while case let now = recorder.now, now < time, !stop.isSet {
            let nap = Duration.nanoseconds(min(time - now, Self.napNanoseconds))
            guard (try? await Task.sleep(for: nap, tolerance: .zero)) != nil else {
                return stop.set()
            }
        }
    }

    private func perform(_ request: RequestMix.Request, link: Int, intended: UInt64) async {
        let delay = max(recorder.now, intended) - intended
        recorder.state.withLock { $0.startDelay.record(delay) }
        func countRetry() { recorder.update(request.operation) { $0.retries += 1 } }
        do {
            // Twice the timeout, so that a request to a silent node is repeated on another.
            try await Failover.retry(for: 2 * timeoutSeconds, onRetry: countRetry) {
                try await send(request, link, intended)
            }
            let latency = max(recorder.now, intended) - intended
            recorder.update(request.operation) {
                $0.completed += 1
                $0.latency.record(latency)
            }
        } catch {
            recorder.update(request.operation) { $0.fail(Failover.reason(error)) }
        }
    }
}
