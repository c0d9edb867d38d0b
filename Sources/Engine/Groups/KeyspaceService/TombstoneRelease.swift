internal import MartletController
internal import MartletFormats
internal import MartletKeyspace
internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage

/// Frees the tombstones of a large deletion at which a keyspace was compacted, if their room is needed.
///
/// They stay until a later revision is compacted, which a full keyspace could never write. `RowWrites` without
/// changes make such a revision and compact it, unless another write comes first.
struct TombstoneRelease {
    /// Fewer are not worth a revision.
    private static let tombstoneBytesMin = 16 << 10

    /// The part of a tenant's `storage` quota from which one of its keyspaces matters.
    private static let storageShare = 64

    private var sequence: UInt64?
    private var proposedAfter = Revision.zero
    private var retryAt = Tick.zero

    /// A service's view follows its keyspace's revision by events, so it must not get one without any.
    static func isDue(
        _ keyspace: Keyspace,
        of group: GroupID,
        _ service: KeyspaceService
    ) -> Bool {
        guard keyspace.revision == keyspace.compactRevision, keyspace.keysHeld > keyspace.keyCount,
            !keyspace.isCompacting, !keyspace.isMirror, !keyspace.alarms.isCorrupt
        else { return false }
        let image = service.plane.cluster.image
        let name = image.keyspace(of: group)?.name ?? KeyspaceName.ofDefault
        guard !KeyspaceName.isOfService(TenantName.localName(of: name)) else { return false }
        let storage = image.tenancy[image.payer(of: name)]?.quotas[.storageBytes]
        let size = keyspace.byteCount
        let isNeeded =
            size >= (service.settings.quotaBytes ?? .max) / 2
            || size >= Int(clamping: storage ?? UInt64.max) / storageShare
            || service.isShortOfRoom
        return isNeeded && keyspace.keepsTombstones(ofAtLeast: tombstoneBytesMin)
    }

    func isPending(in replica: Replica, _ engine: ReplicationEngine) -> Bool {
        guard let sequence else { return false }
        return engine.proposals.isPending(sequence, in: replica)
    }

    /// Proposes the revision after `revision`; one that fails is repeated after a request timeout.
    mutating func propose(
        after revision: Revision,
        in replica: Replica,
        _ engine: ReplicationEngine
    ) {
        guard revision != proposedAfter || engine.context.tick >= retryAt else { return }
        (proposedAfter, retryAt) = (revision, engine.context.requestDeadline)
        let writes = RowWrites(base: revision, changes: [], needsRoom: false)
        sequence = engine.proposals.propose(.changeRows, body: RowCodec.encode(writes), in: replica)
    }
}
