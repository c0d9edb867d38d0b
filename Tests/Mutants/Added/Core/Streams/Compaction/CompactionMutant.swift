/// Bugs planted for the tests to find; no other build contains them.
public enum CompactionMutant: Int, CaseIterable, Sendable {
    /// A key keeps its first value, not its last.
    case firstRecordStays

    /// What was aborted replaces what was committed.
    case abortedRecordsCount

    /// What was aborted stays, and nobody is told any more that it was.
    case abortedRecordsStay

    /// A deletion is forgotten before everybody could read of it.
    case tombstonesGoAtOnce

    /// Deleted keys cost their tombstones for ever.
    case tombstonesStay

    /// What a tombstone has deleted is there again when the tombstone goes.
    case tombstonesDoNotCount

    /// Records are replaced that were not to be compacted yet.
    case endIsIgnored

    /// What was compacted before, and has no newer value, goes.
    case unknownKeysGo

    /// Where there are too many keys, the rest is taken for compacted.
    case roomIsForgotten

    /// Markers are gone before everybody could read them.
    case markersGoAtOnce

    /// A value that may yet be aborted replaces the one before.
    case openTransactionsAreCompacted

    /// Nothing is left at the log's end, and readers wait for it.
    case lastRecordGoes
}
