internal import MartletHost

/// The outcome of one check.
public struct CheckResult: Codable, Sendable, Equatable {
    /// Ordered by severity.
    public enum Status: String, Codable, Sendable, CaseIterable, Comparable {
        case ok

        /// What the check needs could not be read.
        case unknown
        case warning
        case critical

        /// From 0 for `ok` to 3 for `critical`, as the metrics show it.
        public var rank: Int { Self.allCases.firstIndex(of: self) ?? 0 }

        public static func < (left: Status, right: Status) -> Bool { left.rank < right.rank }
    }

    /// Stable, for scripts.
    public var name: String
    public var status: Status
    public var finding: String

    /// A command or a page of the manual; nil if the status is `ok`.
    public var fix: String?

    public init(_ name: String, _ verdict: Verdict) {
        self.name = name
        status = verdict.status
        finding = verdict.finding
        fix = verdict.fix
    }
}

/// What a check has found, in the cluster or on one node.
public struct Verdict: Sendable {
    var status: CheckResult.Status
    var finding: String
    var fix: String?

    public init(_ status: CheckResult.Status, _ finding: String, fix: String) {
        self.status = status
        self.finding = finding
        self.fix = fix
    }

    private init(ok finding: String) {
        status = .ok
        self.finding = finding
    }

    public static func ok(_ finding: String) -> Verdict { Verdict(ok: finding) }

    /// Joins problems, worst first, with the fix of the worst; nil if there are none.
    static func combining(_ problems: [Verdict]) -> Verdict? {
        let sorted = problems.sorted { $0.status > $1.status }
        guard var worst = sorted.first else { return nil }
        worst.finding = sorted.map(\.finding).abridged(to: Format.namedMax, separator: "; ")
        return worst
    }
}

/// The values at which the checks begin to report a problem.
public struct Thresholds: Sendable {
    /// Five times as much is critical: by default the election timeout.
    public var fsyncMilliseconds = 100.0

    /// The share of a disk that should be free beyond its reserve.
    public var diskFreePercent = 10.0

    /// Sixty times as much is critical.
    public var clockSkewMilliseconds = 1_000.0

    /// A minute more than the longest transaction timeout, after which a coordinator aborts.
    public var transactionIdleMilliseconds = 960_000.0

    /// No partition is hot below this write rate.
    public var hotPartitionBytesPerSecond = 1_048_576.0

    public init() {}
}
