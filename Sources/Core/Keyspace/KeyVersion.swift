internal import MartletModel

/// One version of one key: what a put wrote, or the tombstone that a deletion left.
///
/// A class, since the index by key and the log by revision hold the same version, and because
/// copying a tree's slots then counts one reference each. The order of the properties leaves no
/// gaps between them.
final class KeyVersion: Sendable {
    let key: ByteSlice
    let value: VersionValue
    let packedPosition: PackedPosition
    let isTombstone: Bool
    let ancestry: KeyAncestry

    /// The revision that created the key, or recreated it after its last deletion.
    let createRevision: Revision

    /// The number of puts since creation, starting at 1; zero in a tombstone.
    let version: Int64

    let lease: LeaseID

    init(
        key: ByteSlice,
        value: VersionValue,
        position: ChangePosition,
        createRevision: Revision,
        version: Int64,
        lease: LeaseID,
        ancestry: KeyAncestry
    ) {
        self.key = key
        self.value = value
        packedPosition = PackedPosition(position)
        self.createRevision = createRevision
        self.version = version
        self.lease = lease
        self.ancestry = ancestry
        isTombstone = false
    }

    init(tombstoneOf key: ByteSlice, at position: ChangePosition, ancestry: KeyAncestry) {
        self.key = key
        packedPosition = PackedPosition(position)
        value = .resident(.empty)
        createRevision = .zero
        version = 0
        lease = .none
        self.ancestry = ancestry
        isTombstone = true
    }

    var position: ChangePosition { packedPosition.position }

    func keyValue(with value: ByteSlice) -> KeyValue {
        KeyValue(
            key: key,
            createRevision: createRevision.number,
            modRevision: packedPosition.revision.number,
            version: version,
            value: value,
            lease: lease.number
        )
    }

    var byteCount: Int { key.count + value.byteCount + KeyspaceLimits.versionOverheadBytes }
}

extension KeyVersion: TreeValue {
    var isLive: Bool { !isTombstone }
}
