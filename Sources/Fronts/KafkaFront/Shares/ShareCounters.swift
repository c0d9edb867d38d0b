internal import MartletModel
internal import MartletNodeRuntime

/// What one shard's share groups have done since the front started.
struct ShareCounters {
    enum Event: String, CaseIterable {
        case delivered
        case redelivered
        case accepted
        case released
        case rejected
        case expired
        case deadLettered = "dead_lettered"

        /// A dead letter of a group without a dead-letter topic.
        case discarded

        /// Removed from the log before it was finished.
        case deleted
    }

    private var recordCounts: [Event: UInt64] = [:]
    var deadLetterFailures: UInt64 = 0
    var nextLossWarning = Instant.zero

    mutating func add(_ recordCount: Int64, to event: Event) {
        recordCounts[event, default: 0] &+= UInt64(clamping: recordCount)
    }

    /// Writes nothing while share groups are unused.
    func write(sessionCount: Int, into page: inout Exposition) {
        guard sessionCount > 0 || !recordCounts.isEmpty else { return }
        page.write(.shareSessions, UInt64(sessionCount))
        page.write(.shareRecords) { samples in
            for event in Event.allCases {
                samples.add(
                    Exposition.labels([("event", event.rawValue)]),
                    recordCounts[event] ?? 0
                )
            }
        }
        page.write(.deadLetterFailures, deadLetterFailures)
    }
}
