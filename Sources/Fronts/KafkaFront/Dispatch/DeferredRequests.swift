internal import MartletController
internal import MartletModel

/// Requests that wait for a condition, such as the end of an election; each is checked once per tick.
///
/// An error would only send the client to other brokers that know no more.
final class DeferredRequests {
    private struct Entry {
        let deadline: Instant
        let holder: BudgetHolder
        let isReady: () -> Bool
        let run: () -> Void
    }

    private var entries: [Entry] = []
    private var tally = BudgetTally(limit: Limits.deferredRequestsMax)

    /// Calls `body` once `isReady` is true or the deadline has passed, and at once beyond the holder's share.
    func run(
        when isReady: @escaping () -> Bool,
        by deadline: Instant,
        for holder: BudgetHolder,
        _ body: @escaping () -> Void
    ) {
        guard !isReady(), tally.available(to: holder) > 0 else { return body() }
        tally.add(1, for: holder)
        entries.append(Entry(deadline: deadline, holder: holder, isReady: isReady, run: body))
    }

    func runReady(at now: Instant) {
        guard !entries.isEmpty else { return }
        let waiting = entries
        entries = []
        for entry in waiting {
            if entry.isReady() || entry.deadline <= now {
                tally.add(-1, for: entry.holder)
                entry.run()
            } else {
                entries.append(entry)
            }
        }
    }
}
