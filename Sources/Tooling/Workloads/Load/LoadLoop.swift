/// The load generator: it decides which operation of a workload starts next, and when the load ends.
///
/// In a closed loop an operation is always due, so the caller's concurrency sets the pace. In an open
/// loop operations are due at scheduled times, whatever happens to earlier ones. One that the caller
/// takes late keeps its intended time, so a stall shows in the latency of all that were due during it.
///
/// It has no clock and sends nothing. Times are nanoseconds on the caller's clock.
struct LoadLoop {
    /// One of several loops that divide a workload's rate, count and sequential keys.
    struct Share {
        var index = 0
        var count = 1

        func part(of total: Int) -> Int { total / count + (index < total % count ? 1 : 0) }

        func seed(of workload: Workload) -> UInt64 { workload.seed &+ UInt64(index) }
    }

    let start: UInt64

    /// `UInt64.max` if the workload ends after a count.
    let end: UInt64

    /// When the next operation is due; `start` in a closed loop.
    private(set) var due: UInt64

    private var mix: RequestMix
    private var schedule: ArrivalSchedule?
    private var left: Int
    private let meanRate: Double

    init(_ workload: Workload, share: Share = Share(), start: UInt64) {
        self.start = start
        end = workload.count == nil ? start + UInt64(workload.seconds * 1e9) : .max
        due = start
        mix = RequestMix(workload, share: share)
        schedule = ArrivalSchedule(workload, share: share)
        left = workload.count.map(share.part) ?? .max
        meanRate = workload.meanRate / Double(share.count)
        advance()
    }

    /// Whether no more operations will start.
    func isOver(at now: UInt64) -> Bool { left == 0 || intendedTime(at: now) >= end }

    func isDue(at now: UInt64) -> Bool { due <= now && !isOver(at: now) }

    /// Takes the next operation, which must be due.
    mutating func take(at now: UInt64) -> RequestMix.Request {
        let request = mix.next(intended: intendedTime(at: now))
        left -= 1
        advance()
        return request
    }

    /// Ends the loop early, and returns about how many of its operations will never start.
    mutating func abandon(at now: UInt64) -> Int {
        defer { left = 0 }
        guard !isOver(at: now) else { return 0 }
        guard end < .max else { return left }
        return Int((Double(end - due) / 1e9 * meanRate).rounded(.up))
    }

    private func intendedTime(at now: UInt64) -> UInt64 { schedule == nil ? now : due }

    private mutating func advance() {
        if let seconds = schedule?.next() { due = start + UInt64(seconds * 1e9) }
    }
}
