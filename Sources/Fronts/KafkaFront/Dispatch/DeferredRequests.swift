internal import MartletModel

/// Requests that wait for a condition, such as the end of an election; each is checked once per tick.
///
/// An error would only send the client to other brokers that know no more.
final class DeferredRequests {
    private struct Entry {
        let deadline: Instant
        let isReady: () -> Bool
        let run: () -> Void
    }

    private var entries: [Entry] = []

    /// Calls `body` once `isReady` is true or the deadline has passed, and at once if too many wait.
    func run(when isReady: @escaping () -> Bool, by deadline: Instant, _ body: @escaping () -> Void)
    {
        guard !isReady(), entries.count < Limits.deferredRequestsMax else { return body() }
        entries.append(Entry(deadline: deadline, isReady: isReady, run: body))
    }

    func runReady(at now: Instant) {
        guard !entries.isEmpty else { return }
        let waiting = entries
        entries = []
        for entry in waiting {
            if entry.isReady() || entry.deadline <= now {
                entry.run()
            } else {
                entries.append(entry)
            }
        }
    }
}
