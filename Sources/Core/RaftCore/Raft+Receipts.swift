public import MartletModel

// Who has an entry in memory: for answers that need not wait for the disks.
extension Raft {
    /// The last entry that a majority has, in memory at least, and with it all before; nil unless this
    /// replica leads, and has an entry of its own term there.
    ///
    /// What the disk of every one of them still lacks is gone if they all lose it at once. Until then no
    /// other can be elected who does not have it, by the rule that commits entries (Raft §5.4): whoever
    /// votes has it, too.
    ///
    /// Only entries that were proposed with `wantsReceipt`, and those that go with them, are counted before
    /// they are committed.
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

    /// What a leader has proposed and not committed, in bytes; zero for others.
    public var uncommittedBytes: Int { leadership?.uncommittedBytes ?? 0 }

    /// Entries that the log has, from `first` to `last`.
    public func entries(from first: LogIndex, through last: LogIndex) -> [Entry] {
        log.entries(from: first, through: last)
    }

    /// Tells a leader who wants to know it that the log agrees up to `index`, before the disk has it.
    ///
    /// It says nothing of the disk, so it waits for nothing. Whoever is damaged counts for nothing.
    mutating func confirmReceipt(of index: LogIndex, to leader: ReplicaID) {
        guard !isDamaged, index > log.durableIndex else { return }
        var lastIndex = index
        // One answer speaks for all appends of a turn.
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
