/// A session that buffers its responses until it is flushed.
public protocol FlushableSession: AnyObject {
    /// Whether the session is on a ``FlushList``; only the list changes it.
    var isFlushScheduled: Bool { get set }

    /// Writes as much buffered output as the channel takes.
    func flush()
}

/// The sessions with buffered output, so that a batch of responses costs one write per connection.
public final class FlushList<Session: FlushableSession> {
    private var sessions: [Session] = []

    public init() {}

    /// Adds a session unless it is already listed.
    public func schedule(_ session: Session) {
        guard !session.isFlushScheduled else { return }
        session.isFlushScheduled = true
        sessions.append(session)
    }

    /// Flushes the listed sessions in order, including those that a flush schedules.
    public func flushAll() {
        while !sessions.isEmpty {
            var batch: [Session] = []
            swap(&batch, &sessions)
            for session in batch {
                session.isFlushScheduled = false
                session.flush()
            }
            guard sessions.isEmpty else { continue }
            batch.removeAll(keepingCapacity: true)
            sessions = batch
        }
    }
}
