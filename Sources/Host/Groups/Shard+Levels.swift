internal import Bytes
internal import Controller
internal import Model
internal import RaftCore

// Nodes of different versions in one cluster, while it is upgraded (docs/design/upgrades.md).
extension Shard {
    /// The cluster's metadata have changed, or the peers: another node may be of another version now.
    func noteLevels() {
        var nodes = metadata?.level(amongPeers: peers)
        #if MARTLET_MUTANTS
        if settings.mutant == .formerNodesAreForgotten { nodes = metadata?.level }
        #endif
        commonLevel = min(nodes ?? settings.level, settings.level)
        if !knowsNodes, metadata?.haveAllStarted ?? false { noteNodesKnown() }
    }

    /// Who has just started may have applied little of the control group's log, and not know of an older
    /// node: it makes sure.
    ///
    /// Once, as later on none comes that is older than all others.
    func passTickForLevels() {
        guard !knowsNodes, tick.number % UInt64(settings.requestTimeoutTicks) == 1 else { return }
        read(.control, for: .nodes)
    }

    func noteNodesKnown() {
        guard !knowsNodes else { return }
        knowsNodes = true
        for place in groups.indices where !groups[place].heldBack.isEmpty { touch(place) }
    }

    /// Whether nobody here can tell yet if all nodes know the command.
    func isOfUnknownReach(_ payload: ByteSlice) -> Bool {
        !knowsNodes && Self.level(of: payload) > .first
    }

    /// Whether there is a node that could not apply the command.
    func isBeyondOlderNodes(_ payload: ByteSlice) -> Bool {
        #if MARTLET_MUTANTS
        if settings.mutant == .olderNodesAreForgotten { return false }
        #endif
        return knowsNodes && Self.level(of: payload) > commonLevel
    }

    /// Whether this version can apply the entry, or can tell that nobody can.
    func understands(_ entry: Entry) -> Bool {
        entry.kind != .command || Self.level(of: entry.payload) <= settings.level
    }

    /// A committed command of a newer version: to go on without it would make this replica differ.
    func stopBefore(_ entry: Entry, in group: Group) {
        isStopped = true
        group.raft.applied(upTo: entry.index.previous)
        effects.facts.append(.outdated(group.id, entry.index))
    }

    /// Of a kind that this version does not know, a higher one than its own.
    private static func level(of payload: ByteSlice) -> FeatureLevel {
        guard !payload.isEmpty else { return .first }
        let level = CommandHeader.kind(payload[0])?.level ?? FeatureLevel.newest.next
        return CommandHeader.hasLogin(payload[0]) ? max(level, .access) : level
    }
}

extension CommandKind {
    /// The first level at which it is known.
    var level: FeatureLevel {
        switch self {
        case .changeAccess: .access
        case .expireHistory: .history
        case .largeTxn: .lifecycle
        case .createPlacedTopic, .addPlacedPartitions, .throttleCopies: .placement
        case .advanceRemoval, .withLiveness, .withCapacities, .configureGroup, .configureCluster:
            .lifecycle
        default: rawValue < Self.createTopic.rawValue ? .first : .streams
        }
    }
}
