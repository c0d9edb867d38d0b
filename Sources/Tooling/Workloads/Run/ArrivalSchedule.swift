internal import Glibc
internal import MartletClientCore

/// The intended start times of an open loop: a Poisson process whose rate rises during bursts.
struct ArrivalSchedule {
    private let rate: Double
    private let bursts: Workload.Bursts?
    private var random: SeededRandom

    /// The expected number of arrivals up to the last one, which is the process's own clock.
    private var expected = 0.0

    init(rate: Double, bursts: Workload.Bursts?, seed: UInt64) {
        self.rate = rate
        self.bursts = bursts
        random = SeededRandom(seed: ~seed)
    }

    /// Returns the next start time, in seconds since the run began.
    mutating func next() -> Double {
        expected -= log1p(-random.fraction())
        guard let bursts else { return expected / rate }
        let calm = bursts.period - bursts.length
        let perPeriod = rate * calm + bursts.rate * bursts.length
        let periods = (expected / perPeriod).rounded(.down)
        let rest = expected - periods * perPeriod
        let offset = rest < rate * calm ? rest / rate : calm + (rest - rate * calm) / bursts.rate
        return periods * bursts.period + offset
    }
}
