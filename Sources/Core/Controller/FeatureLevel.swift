public import MartletModel

/// What a version of Martlet understands of the groups' logs.
///
/// A version that brings new kinds of commands has a higher level than those before; the numbers are on
/// disk. A node says its level when it starts. Nobody proposes a command that one of the nodes could not
/// apply: their states would differ from then on.
public struct FeatureLevel: Identifier {
    public let number: UInt8
    public init(_ number: UInt8) { self.number = number }

    /// Of all versions that did not say theirs.
    public static let first = FeatureLevel(1)

    /// Topics, their partitions, and the coordinators of their consumers.
    public static let streams = FeatureLevel(2)

    /// Users of keyspaces, their roles, and commands that say for whom they are.
    public static let access = FeatureLevel(3)

    /// Keyspaces that forget their history by themselves.
    public static let history = FeatureLevel(4)

    /// Partitions that are where their creator says, and nodes that are told how fast to send copies.
    public static let placement = FeatureLevel(5)

    /// Cluster and group settings, Kafka's full set of topic settings, named Kafka listeners, and replica
    /// handover before a node is removed.
    public static let lifecycle = FeatureLevel(6)

    /// The reconciler: placement rules, regions, draining, placed keyspaces and at most five control voters.
    public static let balancing = FeatureLevel(7)

    /// Tenants, required authentication, ACLs and quotas.
    public static let tenancy = FeatureLevel(8)

    /// Tiered storage, and topics and keyspaces that are filled by a restore, an import or a mirror.
    public static let dataMovement = FeatureLevel(9)

    /// Share groups, system keyspaces, and ACLs for schemas, flags, services and the cache.
    public static let services = FeatureLevel(10)

    /// Lock and Campaign calls that fence the cleanups of earlier calls with the same lease.
    public static let fencing = FeatureLevel(11)

    /// Random cluster identities, pauses of automatic deletion, and aborts that name their import.
    public static let recovery = FeatureLevel(12)

    /// Revoked credentials, ACLs for groups and address ranges, and tenants' shares of cluster-wide limits.
    public static let isolation = FeatureLevel(13)

    /// Repair of damaged blocks from peers, accepted losses of records, and seven control voters.
    public static let integrity = FeatureLevel(14)

    /// Keyspaces that keep their values in files.
    public static let valueFiles = FeatureLevel(15)

    /// Keyspaces that sleep with leases, requests for elections, and balancing by load; it shares level 15.
    public static let scale = valueFiles

    /// Deleted tenants in the trash, and the other commands of release 0.3.
    public static let safeDefaults = FeatureLevel(16)

    public static let newest = safeDefaults
}

extension MetadataImage {
    /// The lowest level of all members that have told of themselves; nil if none has.
    public var level: FeatureLevel? {
        nodes.lazy.filter { !isFounded || member($0.id) != nil }.map(\.level).min()
    }

    /// Whether every member has told of itself.
    public var haveAllStarted: Bool { isFounded && members.allSatisfy { hasStarted($0.id) } }

    /// The lowest level of all that belong to a group: former members do until their groups have let them
    /// go, and may be needed for that.
    public func level(amongPeers peers: [NodeID]) -> FeatureLevel? {
        let former = removed.lazy.filter { peers.contains($0.id) }.map(\.level).min()
        return [level, former].compactMap(\.self).min()
    }

    /// Whether a node may tell the others that it is of that level.
    ///
    /// Once most of them have told theirs, nobody may who is older than all: what the cluster could do until
    /// then would be refused, to all its clients, for one node that was added by mistake. Where one of them is
    /// as old, as while they are upgraded, nothing changes by another.
    public func takes(_ level: FeatureLevel, of node: NodeID) -> Bool {
        guard isFounded, let common = self.level, level < common else { return true }
        let others = votingMembers.filter { $0 != node }
        return others.count { hasStarted($0) } * 2 <= others.count
    }
}
