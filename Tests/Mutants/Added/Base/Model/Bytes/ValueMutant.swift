/// A deliberate bug in value files or erasure; like `IsolationMutant`, it is a task-local value.
public enum ValueMutant: CaseIterable, Sendable {
    /// A snapshot lists a file whose bytes are not durable.
    case fileIsNotSynced

    /// A snapshot lists a file whose name is not durable.
    case folderIsNotSynced

    /// A cleaned file is deleted before the snapshot that replaces it is durable.
    case cleanedFilesAreDeletedEarly

    /// A replaced file is deleted under its readers.
    case pinsAreIgnored

    /// A replaced file is never deleted.
    case retiredFilesStay

    /// A compaction frees no disk space until something else causes a snapshot.
    case compactionIsNotSaved

    /// A value that was read back into memory is never evicted again.
    case readValuesStayCached

    /// A value is returned without a check of its checksums.
    case readsAreNotVerified

    /// A value that cannot be read fails its comparison.
    case failedReadDecidesComparison

    /// A write whose previous values cannot be read is answered without them.
    case incompleteResponseIsSent

    /// A watch omits the events whose values cannot be read.
    case watchSkipsUnreadableEvents

    /// A transfer accepts a file whose values were corrupted on the way.
    case receivedFilesAreNotVerified

    /// Damage to a value that nobody reads is never found.
    case scrubberSkipsValues

    /// An erasure pass leaves dead values in files that are mostly live.
    case erasureSkipsValueFiles

    /// An erasure pass leaves released entries in the current journal file.
    case erasureKeepsJournalFile

    @TaskLocal public static var planted: ValueMutant?
}
