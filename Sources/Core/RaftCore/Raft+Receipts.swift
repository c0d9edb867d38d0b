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
        leadership?.replicatedIndex(lastIndex: log.lastIndex, in: quorum)
    }

    /// The weight in bytes of a leader's uncommitted entries; zero on other replicas.
    public var uncommittedBytes: Int { leadership?.uncommittedBytes ?? 0 }

    /// Returns the entries from `first` through `last`; a nonempty range must lie within the log.
    public func entries(from first: LogIndex, through last: LogIndex) -> [Entry] {
        log.entries(from: first, through: last)
    }
}
