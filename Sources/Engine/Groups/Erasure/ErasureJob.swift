public import MartletModel
public import MartletStorage

/// A step of an erasure pass on the snapshot thread.
public enum ErasureJob: Sendable {
    /// Reports on `active`, which includes `beginning`, and gives up all other groups.
    ///
    /// The next snapshots of `beginning`, of which none may be receiving one, replace their files.
    case groups(active: [GroupID], beginning: [GroupID])

    /// Zeroes the unreferenced bytes of some `records-` files.
    case records(isFirst: Bool)
}

/// The result of an `ErasureJob` or of `JournalJob.erase`.
public enum ErasureReport: Sendable {
    /// In the order of `active`.
    case groups([ErasureProgress])

    /// The groups that pin old journal files; nil once those are gone.
    case journal(pinning: [GroupID]?)

    /// There was no space for a new journal file.
    case journalFull
    case records(ErasureProgress)
}
