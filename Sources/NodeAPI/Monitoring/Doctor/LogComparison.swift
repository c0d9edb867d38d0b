internal import MartletFormats

/// How one member's Raft logs compare with those of the other members that answered.
public struct LogComparison: Sendable, Equatable {
    /// A group of which another member has a better log, or the only one.
    public struct Lag: Sendable, Equatable {
        public let group: String
        public let bestMember: String

        /// A lower bound, since the member's last entries may be ones that were replaced.
        public let entries: UInt64
    }

    public let id: UInt64
    public let name: String

    /// The sum of the last indexes of all its logs.
    public let entries: UInt64

    /// In the order of the groups' IDs.
    public let lags: [Lag]

    public var entriesBehind: UInt64 { lags.reduce(0) { $0 &+ $1.entries } }

    /// Compares the members whose answer has the section `groups`.
    public static func all(in answers: [MemberAnswer]) -> [LogComparison] {
        var best: [UInt64: (member: String, log: GroupReport)] = [:]
        for answer in answers {
            for log in answer.report?.groups ?? [] where log.isBetter(than: best[log.group]?.log) {
                best[log.group] = (answer.name, log)
            }
        }
        let ordered = best.values.sorted { $0.log.group < $1.log.group }
        return answers.compactMap { answer in
            guard let logs = answer.report?.groups else { return nil }
            let own = Dictionary(logs.map { ($0.group, $0) }) { $1 }
            let lags = ordered.compactMap { member, log -> Lag? in
                guard log.isBetter(than: own[log.group]) else { return nil }
                let shared = min(own[log.group]?.lastIndex ?? 0, log.lastIndex - 1)
                return Lag(group: log.name, bestMember: member, entries: log.lastIndex - shared)
            }
            let entries = logs.reduce(UInt64(0)) { $0 &+ $1.lastIndex }
            return LogComparison(id: answer.id, name: answer.name, entries: entries, lags: lags)
        }
    }
}

extension GroupReport {
    /// Whether this log would win an election.
    fileprivate func isBetter(than other: GroupReport?) -> Bool {
        guard let other, lastIndex > 0 else { return lastIndex > 0 }
        return (lastTerm, lastIndex) > (other.lastTerm, other.lastIndex)
    }
}
