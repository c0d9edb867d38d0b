public import MartletModel

// Tracks in-memory replication, for acknowledgements that need not wait for a sync.
extension Raft {
    /// The highest index that a quorum holds at least in memory.
    ///
    /// It is nil unless this replica leads and that entry belongs to its term.
    ///
    /// This is weaker than commitment, because crashes can lose unsynced entries. While the quorum
    /// retains them, the election restriction puts them in every new leader's log (Raft §5.4).
    ///
    /// Followers report unsynced entries only for appends up to a proposal with `wantsReceipt`.
    public var replicatedIndex: LogIndex? {
        guard let leadership else { return nil }
        let lastIndex = log.lastIndex.number
        let agreed = LogIndex(
            quorum.reached {
                $0 == replica ? lastIndex : leadership.receivedIndex(of: $0).number
            }
        )
        return agreed >= leadership.firstIndexOfTerm ? agreed : nil
    }

    /// The weight in bytes of a leader's uncommitted entries; zero on other replicas.
    public var uncommittedBytes: Int { leadership?.uncommittedBytes ?? 0 }

    /// Returns the entries from `first` through `last`; a nonempty range must lie within the log.
    public func entries(from first: LogIndex, through last: LogIndex) -> [Entry] {
        log.entries(from: first, through: last)
    }

    /// Tells the leader that the log matches through `index`, without waiting for a sync.
    ///
    /// A damaged replica sends no receipt.
    mutating func confirmReceipt(of index: LogIndex, to leader: ReplicaID) {
        guard !isDamaged, index > log.durableIndex else { return }
        var lastIndex = index
        // Coalesce consecutive receipts within one `Ready`.
        if let last = messages.last, last.target == leader, last.term == state.term,
            case .appendReply(.received(let earlier)) = last.body
        {
            messages.removeLast()
            lastIndex = max(lastIndex, earlier)
        }
        messages.append(
            Message(
                source: replica,
                target: leader,
                term: state.term,
                body: .appendReply(.received(lastIndex: lastIndex))
            )
        )
    }
}
