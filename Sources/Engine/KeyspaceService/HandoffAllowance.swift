internal import MartletControlPlane
internal import MartletController
internal import MartletKeyspace
internal import MartletModel
internal import MartletReplication

/// Bounds the compacted changes that a shard keeps for the watches of members that are cut off.
///
/// Such a member hands its watches over only when it returns. Keyspaces claim their part again at each tick.
struct HandoffAllowance {
    private static let bytesMax = 8 << 20

    /// The least claim, which bounds the number of keyspaces that stay awake.
    private static let claimBytesMin = 64 << 10

    private var tick = Tick.zero
    private var claimedBytes = 0

    mutating func claim(_ byteCount: Int, at now: Tick) -> Bool {
        if now != tick { (tick, claimedBytes) = (now, 0) }
        let total = claimedBytes + max(byteCount, Self.claimBytesMin)
        guard total <= Self.bytesMax else { return false }
        claimedBytes = total
        return true
    }
}

extension KeyspaceService {
    /// Whether a keyspace should keep its retained changes for another request timeout.
    func extendsRetention(of changes: RetainedChanges) -> Bool {
        !changes.isEmpty
            && plane.cluster.image.members.contains {
                $0.id != engine.context.node && plane.isSilent($0.id)
            }
            && handoffAllowance.claim(changes.byteCount, at: engine.context.tick)
    }
}
