internal import MartletModel

/// The first byte of a peer note that the control plane handles; every other note goes to the fronts.
///
/// Nodes ignore notes that they do not know, so notes extend the peer protocol without a new version.
enum ShardNoteKind: UInt8 {
    /// See `GroupMessage`.
    case snapshotRequest = 0x50
    case recordCopy = 0x51

    /// The replicas of one shard that cannot vote or lack records.
    case impairedReplicas = 0x52

    /// See `GroupMessage`.
    case valueRepair = 0x53
    case leaderRequest = 0x54
    case sleptTime = 0x55

    case diskPressure = 0xd5

    /// The watermarks of the sender's journals other than the home shard's.
    case ownWatermarks = 0xd6

    /// The watermarks of the receiver's other journals that the sender has seen; precedes a heartbeat.
    case witnessedWatermarks = 0xd7

    /// The feature level that the sender's version supports; only nodes that hold a lower one send it.
    case supportedLevel = 0xd8

    /// A request to stop holding back the given feature level.
    case finalizeLevel = 0xd9

    case groupLoads = 0xda

    /// The voters of the control group, for a node whose log does not name them yet.
    case controlVoters = 0xdf

    case inSyncReplicas = 0xff

    init?(of note: ByteSlice) {
        guard !note.isEmpty else { return nil }
        self.init(rawValue: note[0])
    }
}
