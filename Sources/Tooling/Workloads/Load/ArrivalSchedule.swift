internal import Glibc
internal import MartletClientCore

/// The intended start times of an open loop: a Poisson process or even intervals, faster during bursts.
struct ArrivalSchedule {
    private let rate: Double
    private let bursts: Workload.Bursts?
    private let shares: Double

    /// Nil for even intervals.
    private var random: SeededRandom?

    /// The expected number of arrivals up to the last one, which is the process's own clock.
    private var expected: Double

    /// Nil for a closed loop.
    init?(_ workload: Workload, share: LoadLoop.Share) {
        guard let rate = workload.rate else { return nil }
        self.rate = rate
        bursts = workload.bursts
        shares = Double(share.count)
        random = workload.isEvenlySpaced ? nil : SeededRandom(seed: ~share.seed(of: workload))
        // At even intervals the shares take turns, and the first starts at once.
        expected = workload.isEvenlySpaced ? Double(share.index) - shares : 0
    }

    /// Returns the next start time, in seconds since the run began.
    mutating func next() -> Double {
        expected += shares * ((random?.fraction()).map { -log1p(-$0) } ?? 1)
        guard let bursts else { return expected / rate }
        let calm = bursts.period - bursts.length
        let perPeriod = rate * calm + bursts.rate * bursts.length
        let periods = (expected / perPeriod).rounded(.down)
        let rest = expected - periods * perPeriod
        let offset = rest < rate * calm ? rest / rate : calm + (rest - rate * calm) / bursts.rate
        return periods * bursts.period + offset
    }
}
