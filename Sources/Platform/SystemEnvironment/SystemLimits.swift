/// What the system is asked for at once.
enum SystemLimits {
    /// Vectors of one write; Linux takes 1,024 (IOV_MAX), and half of that is as fast.
    static let vectorsPerWriteMax = 512

    /// Zeros written by one call: large enough for the disk, small beside the page cache.
    static let zeroBytesPerWrite = 1 << 20

    /// The zeros that are kept for it: few enough to stay in a cache.
    static let zeroBlockBytes = 64 << 10

    /// A log is written in multiples of this: a page, and a multiple of the usual disks' sectors.
    static let directBlockBytes = 4 << 10

    /// From this size on, a piece of a log is assembled in the large buffer.
    static let longPieceBytes = 32 << 10

    /// What one direct write takes at most: a huge page, which the system hands to the disk in one piece.
    static let directBytesPerWrite = 2 << 20

    /// A file leaves the system's cache in multiples of this, which is one of every size of pages.
    static let uncachedBytesStep = 64 << 10

    /// A shorter background write is left to its sync, because the next one may change the same page.
    static let earlyWritebackBytesMin = 16 << 10

    /// The part of a file that one call frees; a device that discards blocks is busy meanwhile.
    static let freedBytesPerCall = 8 << 20

    /// Deleted journal files that wait for another thread to free their blocks.
    static let deletedFilesOpenMax = 16

    /// With more free space than this, nothing needs the space of those files at once.
    static let ampleFreeBytes = 2 << 30

    /// From so many files and directories on, the whole file system is synced instead.
    static let syncsTogetherMin = 8

    /// Bytes of `node.json`: a name is short; what is larger was not written by us.
    static let identityBytesMax = 4096

    /// A `node.json` with many peers can outgrow its reserved space, and is still read whole.
    static let identityBytesReadMax = 1 << 20

    /// Characters of the sentence there that says why the node was refused.
    static let refusalLengthMax = 600

    /// Former cluster IDs in `node.json`; nodes of an older one are rejected without being told to stop.
    static let formerClustersMax = 8

    /// Starts of a node: their count is the upper part of the numbers that its commands get.
    static let bootsMax: UInt64 = 1 << 24

    /// Threads of a node for long ranges, hashes and the like.
    static let workersPerNode = 2

    /// Jobs that wait for those threads; each may hold a copy of the keyspace, and with it what has
    /// been overwritten since.
    static let workerJobsWaitingMax = 1_024

    /// Files that are being sent from: each is a descriptor, of which others need some, too.
    static let sharedFilesMax = 256

    /// How much those threads give way to the event loops (`nice`, from 0 to 19).
    static let lowPriorityNice = 10

    /// How long they would like to run at a stretch: the most that Linux grants.
    ///
    /// It lets a thread run to the end of its slice, some milliseconds, before one that wakes gets the
    /// core, unless that one asks for less at a time, as all others then do.
    static let lowPrioritySliceNanoseconds: UInt64 = 100_000_000

    /// The same for event loops and the journal: longer than most turns, and much shorter than what
    /// others have if they ask for nothing.
    static let promptSliceNanoseconds: UInt64 = 500_000

    /// The file system space that each shard needs at least: two journal files and the first snapshots.
    static let newDirectoryBytesMin = 4 << 20
}
