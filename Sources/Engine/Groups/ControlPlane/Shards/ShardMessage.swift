internal import MartletController
internal import MartletModel
internal import MartletPeerWire
internal import MartletStorage

/// A message between two shards of the same node.
public struct ShardMessage: Sendable {
    enum Body: Sendable {
        case peerInput([PeerInput], from: NodeID)

        // From the home shard.
        case view(ClusterView, GroupChanges, urgentLeaders: [GroupID])
        case controlReadCompleted(UInt64, ReplicationOutcome)

        // To the home shard.
        case readControl(UInt64)
        case propose(ClusterRecord)
        case durable(batch: UInt64)
        case leaders([LocalLeadership])
        case inSyncReplicas(InSyncReport)
        case loads(LoadReport)
        case membership(MembershipSummary)
    }

    let body: Body

    /// Whether the message need not wake its shard, as long as it precedes later inputs.
    ///
    /// A peer's watermarks matter only once that peer restarts, and then its heartbeat follows them.
    public var mayWait: Bool {
        guard case .peerInput(let inputs, _) = body else { return false }
        return inputs.allSatisfy {
            if case .forNode(.note(let note)) = $0 {
                ShardNoteKind(of: note) == .ownWatermarks
            } else {
                false
            }
        }
    }
}

/// A part of a peer's frame that concerns one shard.
enum PeerInput: Sendable {
    case item(PeerItem)

    /// An item of no group that has arrived on another shard, and that the home shard has yet to route.
    case forNode(PeerItem)
    case heartbeat(PeerHeartbeat)
}

/// A peer's heartbeat, reduced to what concerns one journal of this node.
struct PeerHeartbeat: Sendable {
    var boots: UInt64

    /// The highest watermark of that journal that the peer has seen; nil if it knows nothing of this node.
    var witnessed: DiskWatermark?

    /// Whether the peer has heard from this node since it started.
    var isForCurrentStart: Bool
}

extension ControlPlaneOutput {
    func send(_ body: ShardMessage.Body, to shard: ShardID) {
        send(ShardMessage(body: body), to: shard)
    }
}
