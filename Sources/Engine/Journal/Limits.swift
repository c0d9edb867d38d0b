/// The journal's limits.
public enum Limits {
    /// Large enough that a roll is rare, small enough that a released file frees space soon.
    public static let fileBytes = 64 << 20

    /// The very first file is small, so that a new node is ready at once.
    static let firstFileBytes = 1 << 20

    /// Files kept to be used again: what is let go at once where records come as fast as the disk takes
    /// them, since a new file costs as much as what is then written to it.
    public static let sparesMax = 6

    /// So many of them even if fewer files are in use: one being filled and one ahead of it.
    static let sparesMin = 2

    /// Bytes of a snapshot's chunk, as a reader must hold one in memory.
    public static let chunkBytesMax = 64 << 20

    /// Bytes of what a snapshot says of itself before its chunks.
    public static let metadataBytesMax = 1 << 20

    /// A snapshot is synced every so many bytes, so that it does not pile up in front of the
    /// journal's next sync.
    static let snapshotBytesBetweenSyncs = 8 << 20

    /// A snapshot that is longer has a file of its own; others share one of up to so many bytes.
    static let slotBytesMax = 32 << 10
    static let slottedFileBytes = 128 << 10

    /// A block of the file system: what is torn in one hurts no other.
    static let slotBytesMin = 4 << 10

    /// How many groups' last snapshots a start syncs at once, as each takes an open file.
    static let snapshotFilesSyncedAtOnce = 256

    /// Numbers that no batch gets, once the end of the log is damaged: what stood there, and cannot be
    /// read, had lower ones.
    static let batchNumbersSkipped: UInt64 = 1 << 32

    /// Payloads up to here are copied behind the head of their entry, which costs less than two more
    /// slices to write: half as much at 256 bytes, a quarter less at 2 KiB, nothing less at 16.
    static let copiedPayloadBytesMax = 4096

    /// A link that leads to no batch: of the group something is lost.
    static let brokenLink = UInt64.max

    /// How many groups a seal says of where they were touched last, 17 bytes each; of more than these
    /// only the head of a file says so.
    static let censusGroupsMax = 1_000

    /// How much of the next file is filled at a time, while batches may wait: a quarter of a millisecond.
    static let bytesFilledAtOnce = 1 << 20

    /// Where batches are so long on average, the next file is not filled with zeros.
    static let longBatchBytes = 64 << 10

    /// Recovery reads so much of a journal file at once, or one batch if that is larger.
    static let scanWindowBytes = 256 << 10

    /// Recovery rewrites batches that may not be durable in pieces of this size.
    static let rewriteBytes = 4 << 20

    /// The scrubber reads so much of a journal file at once, or one batch if that is larger.
    static let scrubWindowBytes = 256 << 10

    /// Files that the scrubber reads to their end in one step: a small one costs what it takes to open
    /// it, and a node may have tens of thousands.
    static let scrubFilesPerStepMax = 16
}
