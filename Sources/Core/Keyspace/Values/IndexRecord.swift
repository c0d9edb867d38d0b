/// A version whose value may be absent, as the index of a value file has it.
public struct IndexRecord: Sendable, Equatable {
    /// Its value is empty if there is a `digest`.
    public var record: SnapshotRecord

    /// Set if the value is not in memory.
    public var digest: ValueDigest?

    public init(_ record: SnapshotRecord, digest: ValueDigest? = nil) {
        self.record = record
        self.digest = digest
    }
}
