internal import MartletModel

extension Raft {
    /// Requests a linearizable read (thesis §6.4).
    ///
    /// An accepted request appears in `Ready.readable`, or in `Ready.droppedReads` if leadership is
    /// lost.
    public mutating func read(_ request: ReadRequest) -> ReadOutcome {
        guard let waiting = leadership?.reads.waiting.count else { return .notLeader(leader) }
        guard waiting < settings.readsWaitingMax else {
            return .tooManyReads(limit: settings.readsWaitingMax)
        }
        noteRequest()
        leadership?.reads.add(request)
        leadership?.wake()
        return .accepted
    }

    /// Whether this leader has committed an entry of its term, as reads require (thesis §6.4, step
    /// 1).
    private var knowsCommitIndex: Bool {
        guard let leadership else { return false }
        return commitIndex >= leadership.firstIndexOfTerm
    }

    /// Starts a heartbeat round for the waiting reads, if one can be opened.
    mutating func beginReadRound() {
        guard leadership?.reads.canOpenRound ?? false, knowsCommitIndex else { return }
        leadership?.reads.beginRound(at: commitIndex)
        leadership?.dueHeartbeat()
        confirmReads()
    }

    /// Releases the reads of all rounds through the latest one that a quorum has acknowledged.
    ///
    /// The leader counts itself, so a sole voter needs no messages.
    mutating func confirmReads() {
        guard let lastRound = leadership?.reads.lastNumber, lastRound > 0 else { return }
        var confirmed = quorum.reached {
            $0 == replica ? lastRound : leadership?.confirmedRound(of: $0) ?? 0
        }
        confirmed = min(confirmed, lastRound)
        leadership?.reads.confirm(upTo: confirmed, into: &readable)
        leadership?.wake()
    }

    /// Moves all unconfirmed reads to `droppedReads` when the leader steps down.
    mutating func dropReads() {
        guard let leadership else { return }
        droppedReads += leadership.reads.unanswered
    }
}
