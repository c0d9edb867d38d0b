public import MartletModel

/// Checks that a lock or an election has one holder, whose key stays until the holder releases it.
///
/// The holders' leases must not expire during the history.
public enum MutualExclusionChecker {
    /// The time from a successful Lock or Campaign response until the client begins to release.
    public struct Hold: Sendable {
        let key: ByteSlice
        let revision: Int64
        let time: Range<UInt64>

        /// `revision` is the response's fencing token, at which the key existed.
        public init(key: ByteSlice, revision: Int64, time: Range<UInt64>) {
            self.key = key
            self.revision = revision
            self.time = time
        }

        var line: String { "\(key)@\(revision) during \(time)" }
    }

    /// Checks the holds of one name against each other and the changes of their keyspace.
    public static func check(_ holds: [Hold], changes: [HistoricChange]) throws(Violation) {
        let holds = holds.sorted { $0.time.lowerBound < $1.time.lowerBound }
        for (earlier, later) in zip(holds, holds.dropFirst()) {
            guard earlier.time.upperBound <= later.time.lowerBound else {
                throw Violation(.mutualExclusion, "two holders: \(earlier.line) and \(later.line)")
            }
            guard earlier.revision < later.revision else {
                throw Violation(
                    .mutualExclusion,
                    "\(later.line) has no higher token than \(earlier.line)"
                )
            }
        }
        let holdsByKey = Dictionary(grouping: holds, by: \.key)
        for change in changes {
            for event in change.events where event.type == .delete {
                for hold in event.kv.flatMap({ holdsByKey[$0.key] }) ?? []
                where hold.revision < change.revision && change.seenAt < hold.time.upperBound {
                    throw Violation(
                        .mutualExclusion,
                        "revision \(change.revision) deleted \(hold.line)"
                    )
                }
            }
        }
    }
}
