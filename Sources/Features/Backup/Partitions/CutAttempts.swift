public import MartletUserInput

/// Decides how long each attempt at a tenant's cut pauses its commits, and when to give up.
public struct CutAttempts: Sendable {
    /// Coordinators enforce the same limit.
    private static let pauseSecondsMax: Int64 = 10

    /// Between these counts, attempts end once they have wasted `timeout`.
    private static let counts = 3...20
    private static let timeout = Duration.seconds(60)
    private static let timeoutInOutage = Duration.seconds(10)

    private let tenant: String
    private var wasted = Duration.zero
    private var count = 0
    public private(set) var pauseSeconds: UInt8 = 2

    public init(tenant: String) { self.tenant = tenant }

    /// Records a spoiled attempt, and throws if it was the last.
    ///
    /// `wasted` is the part of its time that the next attempt does not profit from, and `cut` the time
    /// of a cut that failed. In an outage, further attempts would only pause more commits.
    public mutating func fail(
        _ cause: String,
        wasted: Duration,
        cut: Duration?,
        isInOutage: Bool = false
    ) throws(CLIError) {
        count += 1
        self.wasted += wasted
        let cutSeconds = cut?.components.seconds ?? 0
        pauseSeconds = UInt8(
            min(2 * max(Int64(pauseSeconds), cutSeconds + 1), Self.pauseSecondsMax)
        )
        let timeout = isInOutage ? Self.timeoutInOutage : Self.timeout
        let countMax = self.wasted < timeout ? Self.counts.upperBound : Self.counts.lowerBound
        guard count >= countMax else { return }
        var error = CLIError(
            failure:
                "no consistent copy of the topics of tenant \(tenant) could be taken in \(count) attempts",
            cause: cause,
            fix: "check the cluster, and try again: martlet cluster health"
        )
        if cutSeconds >= Self.pauseSecondsMax {
            error.cause +=
                "; the cut took \(cutSeconds) s, and commits pause for at most \(Self.pauseSecondsMax) s"
            error.fix =
                "look for slow or overloaded nodes with 'martlet doctor', or try again under less load"
        }
        throw error
    }
}
