public enum JournalLimits {
    /// Large enough that a roll is rare, small enough that a released file frees space soon.
    public static let fileBytes = 64 << 20

    /// The very first file is small, so that a new node is ready at once.
    static let firstFileBytes = 1 << 20

    /// Enough spares for the files released at once under full load; creating a file costs as much
    /// as filling it.
    public static let sparesMax = 6

    /// The spares allowed even when fewer files are in use: one to fill and one to prepare.
    static let sparesMin = 2

    /// The largest snapshot chunk, bounded because a reader holds it in memory.
    public static let chunkBytesMax = 64 << 20

    /// The largest metadata field in a snapshot header.
    public static let metadataBytesMax = 1 << 20

    /// Bounds a snapshot's unsynced data, which would delay the journal's next sync.
    static let snapshotBytesBetweenSyncs = 8 << 20

    /// The largest snapshot that shares a file of `slottedFileBytes` with others.
    static let slotBytesMax = 32 << 10
    static let slottedFileBytes = 128 << 10

    /// One file system block, so that a torn write cannot affect another slot.
    static let slotBytesMin = 4 << 10

    /// Bounds the snapshot files that are open together for syncing at startup.
    static let snapshotFilesSyncedAtOnce = 256

    /// The gap left in batch numbers after a damaged tail, so that lost numbers are not reused.
    static let batchNumbersSkipped: UInt64 = 1 << 32

    /// The largest payload that is copied next to its entry header instead of written as a slice.
    ///
    /// Copying halves the cost at 256 bytes, saves a quarter at 2 KiB and saves nothing at 16 KiB.
    static let copiedPayloadBytesMax = 4096

    /// The link value for a group whose previous batch may have been lost.
    static let brokenLink = UInt64.max

    /// The most groups for which a seal carries links, at 17 bytes each; with more it carries none.
    static let censusGroupsMax = 1_000

    /// The zero-fill step, which delays a waiting batch by about 0.25 ms.
    static let bytesFilledAtOnce = 1 << 20

    /// The average batch size from which the next file is not zero-filled.
    static let longBatchBytes = 64 << 10

    /// The file position up to which bytes can be referenced, so that positions fit 32 bits.
    static let extentEndMax = 1 << 31

    /// The released files whose space is freed before flushes have their turn again.
    static let filesReclaimedAtOnce = 4

    /// The rounds, of half a second, after which a file whose pages stay pinned is rewritten.
    ///
    /// Linux can keep pages that a consumer has long read, until their CPU next handles a packet.
    public static let postponementsMax = 20

    /// The usual headers and padding between two referenced batches, which only an erasure pass zeroes.
    ///
    /// Doing so at once would read and write a block for each batch.
    static let framingBytesMax = 384

    /// The size of recovery's reads; a larger batch is read whole.
    static let scanWindowBytes = 256 << 10

    /// Recovery and the cleaner rewrite batches in pieces of this size.
    static let rewriteBytes = 4 << 20

    /// The size of the scrubber's reads; a larger batch is read whole.
    static let scrubWindowBytes = 256 << 10

    /// The most files that one scrub step finishes, since opening dominates the cost of small
    /// files.
    static let scrubFilesPerStepMax = 16
}
