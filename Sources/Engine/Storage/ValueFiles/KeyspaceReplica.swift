public import MartletEnvironment
public import MartletKeyspace
public import MartletModel

/// A keyspace with the files that hold its evicted values, and what its snapshot is to do to them.
public struct KeyspaceReplica: Sendable {
    /// Returns nil if no intact copy of the value exists.
    public typealias Fetch = @Sendable (ValueHandle) throws(StorageError) -> ByteSlice?

    public var keyspace: Keyspace
    public var files: ValueManifest

    /// Writes the newest versions to a file however few they are, so that they can be evicted.
    public var flushesTail = false

    /// Whether new versions may have only the digest of a lost value, which only a file can record.
    public var keepsLostValues = false

    /// Files with lower numbers are cleaned if they have any dead data, not only if most of it is.
    public var cleansFilesBelow: UInt64 = 0

    /// A repair has succeeded if the saved manifest no longer lists its file.
    public var repairs: [ValueFileRepair] = []

    /// In a forced recovery, supplies the evicted values that `files` lack or have damaged.
    ///
    /// It requires `flushesTail`.
    public var fetch: Fetch?

    /// Whether versions are still arriving, and the compaction is yet to apply, as in an import.
    public var isLoading = false

    public init(_ keyspace: Keyspace = Keyspace(), files: ValueManifest = ValueManifest()) {
        self.keyspace = keyspace
        self.files = files
    }
}

/// A request to rewrite a damaged file from the index in memory.
public struct ValueFileRepair: Sendable, Equatable {
    public var number: UInt64

    /// Replacements for evicted values; one that does not match its digest is ignored.
    public var values: [ChangePosition: ByteSlice]

    /// The values that are recorded as missing if they are corrupt or absent; any other one fails the repair.
    public var abandoned: Set<ChangePosition>

    public init(
        number: UInt64,
        values: [ChangePosition: ByteSlice] = [:],
        abandoned: Set<ChangePosition> = []
    ) {
        self.number = number
        self.values = values
        self.abandoned = abandoned
    }
}
