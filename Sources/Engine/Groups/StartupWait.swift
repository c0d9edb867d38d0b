internal import MartletController
public import MartletModel
internal import MartletStorage

/// What keeps a node from serving the control group and the `default` keyspace, in the order of a start.
public enum StartupWait: Sendable, Equatable {
    /// A member is registered below the previous release's feature level.
    case upgrade

    /// A joining node has no log yet, and too few of the members that admitted it have answered.
    case admittingMembers

    /// Too few voters have confirmed the data directory (docs/design/membership.md).
    case diskConfirmation
    case diskSpace
    case repair
    case leader
    case metadata
    case memory
    case keyspace
    case promotion

    /// What the node waits for, without addresses, so that anyone may be told.
    public var subject: String {
        switch self {
        case .upgrade:
            "the other nodes to be upgraded: the cluster is too old for a rolling upgrade"
        case .admittingMembers: "a majority of the members that this node was admitted with"
        case .diskConfirmation: "a majority of the voters to confirm this node's data directory"
        case .diskSpace: "free space for the journal"
        case .repair: "a leader to repair this node's damaged data"
        case .leader: "a leader"
        case .metadata: "the cluster's metadata and this node's registration"
        case .memory: "enough memory for the keyspaces that every member holds"
        case .keyspace: "this node to catch up and vote in the keyspaces that every member holds"
        case .promotion: "this learner's promotion"
        }
    }

    /// What an operator can do about it.
    public var fix: String {
        switch self {
        case .upgrade:
            "stop every node that runs an earlier release, and start it with this one; a majority is enough. "
                + "If they run 0.2, you can instead start this node with 0.2, and finalize that upgrade first; "
                + "see docs/operations/upgrade.md"
        case .admittingMembers:
            "\(Self.connect); if they have left the cluster since, remove this member, add it "
                + "again, and start it with an empty --data-dir"
        case .diskConfirmation, .leader:
            "\(Self.connect); if a majority is lost, see docs/operations/recovery.md#lost-quorum"
        case .diskSpace:
            "free space on the data's volume; see docs/operations/recovery.md#disk-full"
        case .repair: "start any nodes that are down; see docs/operations/recovery.md#damaged-data"
        case .metadata, .keyspace:
            "a large copy takes time; if it does not advance, see 'martlet cluster health' and the "
                + "leader's log"
        case .memory: "restart it with more --memory, or delete keys and compact"
        case .promotion: "martlet cluster promote NAME, unless 'martlet cluster replace' is running"
        }
    }

    private static let connect =
        "start the other nodes, and check the peer addresses, firewalls and certificates in both "
        + "directions"
}

extension Shard {
    /// Nil if the node waits for nothing, or if this is not its home shard.
    public var startupWait: StartupWait? {
        guard let control = status(.control), let image = metadata else { return nil }
        if controlPlane.cluster.isTooOld, !isStorageFull { return .upgrade }
        guard isJournalConfirmed else {
            let isJoining = members(.control)?.voters.isEmpty ?? true
            return isJoining && !control.isDamaged ? .admittingMembers : .diskConfirmation
        }
        if isStorageFull { return .diskSpace }
        let keys = status(.defaultKeyspace)
        if control.isDamaged || keys?.isDamaged == true { return .repair }
        guard control.leader != nil else { return .leader }
        guard image.hasStarted(node), !controlPlane.cluster.awaitsUpgrade else { return .metadata }
        if keyspaces.memory?.blocked.members.contains(node) == true { return .memory }
        guard let keys, keys.appliedIndex > .zero, !isReceivingSnapshot(.defaultKeyspace) else {
            return .keyspace
        }
        guard keys.leader != nil else { return .leader }
        if hasPendingKeyspace || lacksVote(in: .defaultKeyspace) { return .keyspace }
        return image.member(node)?.isLearner == true ? .promotion : nil
    }

    /// The peers whose heartbeats do not arrive.
    public var silentPeers: [NodeID] { peers.filter(controlPlane.monitor.isSilent) }
}
