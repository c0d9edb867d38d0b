public import MartletModel

/// One version of one key in a snapshot.
public struct SnapshotRecord: Sendable, Equatable {
    public var position: ChangePosition
    public var key: ByteSlice
    public var isTombstone: Bool

    /// The value; this and the following fields are empty or zero in a tombstone.
    public var value: ByteSlice
    public var createRevision: Revision
    public var version: Int64
    public var lease: LeaseID

    public init(
        position: ChangePosition,
        key: ByteSlice,
        isTombstone: Bool = false,
        value: ByteSlice = .empty,
        createRevision: Revision = .zero,
        version: Int64 = 0,
        lease: LeaseID = .none
    ) {
        self.position = position
        self.key = key
        self.isTombstone = isTombstone
        self.value = value
        self.createRevision = createRevision
        self.version = version
        self.lease = lease
    }
}

extension SnapshotRecord {
    init(of version: KeyVersion, value: ByteSlice) {
        self.init(
            position: version.position,
            key: version.key,
            isTombstone: version.isTombstone,
            value: value,
            createRevision: version.createRevision,
            version: version.version,
            lease: version.lease
        )
    }

    var isPlausible: Bool {
        guard position.revision > .zero, !key.isEmpty,
            (0..<KeyspaceLimits.changesPerRevisionMax).contains(position.sub)
        else { return false }
        guard !isTombstone else { return true }
        return createRevision > .zero && createRevision <= position.revision
            && (1...KeyspaceLimits.snapshotNumberMax).contains(version)
    }

    /// Builds the stored version, copying the value out of the snapshot chunk.
    func keyVersion(of key: ByteSlice, _ ancestry: KeyAncestry, digest: ValueDigest?) -> KeyVersion
    {
        guard !isTombstone else {
            return KeyVersion(tombstoneOf: key, at: position, ancestry: ancestry)
        }
        return KeyVersion(
            key: key,
            value: digest.map { .evicted($0) } ?? .resident(value.compacted),
            position: position,
            createRevision: createRevision,
            version: version,
            lease: lease,
            ancestry: ancestry
        )
    }
}
