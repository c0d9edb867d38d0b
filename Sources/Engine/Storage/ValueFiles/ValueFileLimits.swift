/// The limits of this folder, each with its reason.
enum ValueFileLimits {
    /// The most that a cold read decompresses besides its value, and that a reader reads ahead.
    static let blockBytes = 32 << 10

    /// A file is the unit of cleaning, transfer and repair.
    static let fileBytes = 32 << 20

    /// Fewer new bytes than this are cheaper to save again with each snapshot than to keep in a file.
    static let flushBytesMin = 256 << 10

    /// Merging writes data once more, so it waits until it saves this many files.
    static let smallFilesMax = 64

    /// Other groups' snapshots wait while a job copies this much.
    static let bytesCleanedAtOnce = 64 << 20

    /// Bounds the work that a malformed file or listing can cause.
    static let versionsPerFileMax = 1 << 18

    /// A frame must hold the largest value, which is no larger than a chunk of a snapshot.
    static let frameBytesMax = 65 << 20

    /// A larger backlog of dirty pages would delay the journal's syncs.
    static let bytesBetweenSyncs = 8 << 20

    /// A range in key order often alternates between a few blocks.
    static let readerBlocksMax = 16
    static let readerBytesMax = 1 << 20

    /// An I/O error may pass, so the scrubber reports it only after this many further steps.
    static let failedReadsRepeatedMax = 3

    /// The versions that are copied out of a keyspace at a time.
    static let recordsPerPage = 512
}
