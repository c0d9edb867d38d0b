public import MartletModel

/// A change of the cluster's metadata, as the control group's log holds it.
public enum ClusterRecord: Sendable, Equatable {
    /// A node has started, or its addresses have changed.
    case nodeRegistered(NodeRecord)

    /// A keyspace of that name is to be; which group holds it, and where, is decided when this is
    /// applied, so that two that are asked for at once never share one.
    case keyspaceCreated(String)

    /// The keyspace goes, with all its keys; its name may be used again, its group never.
    case keyspaceDropped(String)

    /// Who belonged to the cluster when it began; a second one changes nothing.
    case membersFounded([MemberRecord])

    case memberAdded(MemberRecord)

    /// A learner is to vote.
    case memberPromoted(NodeID)

    /// Removes a member at once, without tracking the handover of its replicas.
    ///
    /// Forced recoveries and older logs have it; operators use `memberRemoval`.
    case memberRemoved(NodeID)

    /// One step of removing a member. A removed ID is never used again.
    case memberRemoval(NodeID, RemovalStep)

    /// A record that `dependsOnLiveness`, with the members that its proposer found to be down.
    indirect case withLiveness(down: [NodeID], ClusterRecord)

    /// A record that `isSubjectToCapacity`; it is rejected if it would exceed one of the capacities.
    indirect case withCapacities([ReplicaCapacity], ClusterRecord)

    /// A record that places no replicas; it is rejected unless the metadata meets the conditions.
    indirect case withConditions([MetadataCondition], ClusterRecord)

    /// A record with fields for what it creates or changes; a wrapper above goes outside this one.
    indirect case withFields(TaggedFields, ClusterRecord)

    case memberUpdated(NodeID, peerURLs: [String])

    case topicCreated(TopicCreation)

    /// The topic goes, with all its records; its name may be used again, its ID and groups never.
    case topicDropped(String)

    /// The topic is to have that many partitions in all, and the new ones to be on these members, the first
    /// of each to lead; where the cluster has room, if none are named.
    case partitionsAdded(topic: String, count: Int, placement: [[NodeID]] = [])

    /// Settings in place of those of the same names; those in `removed` have their defaults again.
    case topicConfigured(topic: String, settings: [TopicSetting], removed: [String])

    /// Resets the consumer group's `removed` settings to their defaults, then applies the given ones.
    case groupConfigured(GroupConfig, removed: [String])

    case clusterConfigured(ClusterConfigChange)

    /// Consumers' groups and transactions are to have their groups; a second one changes nothing.
    case coordinatorsFounded

    /// The partition is to be on these members, the first of which is to lead; on those that had it
    /// before its move began, if there are none.
    case partitionMoved(topic: String, partition: Int, to: [NodeID])

    /// The group is where that change of its replicas was to bring it, and nowhere else: its leader says
    /// so.
    case moveConcluded(GroupID, change: UInt64)

    case copiesThrottled(CopyThrottle)

    /// These groups are to be led by whom they are planned for, if that is possible, and now.
    case leadersWanted([GroupID])

    case userChanged(UserChange)

    /// Removes only a user's password; logs from before `FeatureLevel.safeDefaults` have it.
    case userDropped(String)

    /// Deletes a user with its grants, or a tenant for good, at a time in Unix milliseconds.
    case ownerDeleted(LoginOwner, at: Int64)

    /// A member reports its region, which is empty if it has none.
    case nodeLocated(NodeID, region: String)

    case memberDrained(NodeID, Bool)

    /// Like `keyspaceCreated`, with a placement policy.
    case placedKeyspaceCreated(String, PlacementPolicy)

    case keyspacePolicySet(String, PlacementPolicy)

    /// A batch of the reconciler's moves.
    case movesStarted([ReplicaMove])

    /// The reconciler exchanges control voters.
    case controlVotersChosen([NodeID])

    /// A change of the cluster settings that includes `ControlVoters.setting`, with the members that are down.
    ///
    /// It has a kind of its own, so that a version that would ignore the setting stops instead.
    case votersConfigured(ClusterConfigChange, down: [NodeID])

    case tenancyChanged(TenancyChange)

    case cacheChanged(CacheChange)

    case trashChanged(TrashChange)
}

extension ClusterRecord {
    /// Whether applying the record may choose nodes for replicas.
    public var dependsOnLiveness: Bool {
        switch self {
        case .topicCreated, .partitionsAdded, .coordinatorsFounded, .memberRemoval, .nodeLocated,
            .placedKeyspaceCreated, .tenancyChanged(.tenantCreated):
            true
        case .keyspaceCreated(let name): name != KeyspaceName.ofDefault
        case .withCapacities(_, let record), .withFields(_, let record): record.dependsOnLiveness
        case _: false
        }
    }
}

/// One member as the cluster wants it, whether it has started or not.
public struct MemberRecord: Sendable, Equatable {
    public var id: NodeID

    /// Where other nodes reach it, `http://host:port` or `https://host:port`.
    public var peerURLs: [String]

    /// Gets everything, and has no vote.
    public var isLearner: Bool

    public var tagged = TaggedFields()

    public init(id: NodeID, peerURLs: [String], isLearner: Bool = false) {
        self.id = id
        self.peerURLs = peerURLs
        self.isLearner = isLearner
    }
}

/// A member that was removed.
public struct FormerMember: Sendable, Equatable {
    public let id: NodeID

    /// What its version understood when it last started: it may belong to some of the groups for a while.
    public var level: FeatureLevel

    public init(id: NodeID, level: FeatureLevel) {
        self.id = id
        self.level = level
    }
}

/// One node, as it described itself when it last started.
public struct NodeRecord: Sendable, Equatable {
    public var id: NodeID
    public var name: String

    /// Where other nodes reach it, `host:port`.
    public var peerAddress: String

    /// Where etcd's clients reach it, as URLs.
    public var clientURLs: [String]

    /// Its disk when it started, as far as it was written then.
    public var watermark: DiskWatermark

    /// The last batches that peers saw of its other journals, from shard 1 on, when it fell silent.
    public var shardBatches: [UInt64] = []

    /// The advertised `host:port` of the node's first Kafka listener; empty if it has none.
    public var kafkaAddress: String

    /// All Kafka listeners of the node, in order; if empty, see `advertisedKafkaEndpoints`.
    public var kafkaEndpoints: [KafkaEndpoint] = []

    /// The replicas that the node's memory budget has room for; nil if its version does not say.
    public var replicaCapacity: Int?

    /// Where it stands, such as an availability zone, as its operator calls it; empty if nobody said.
    public var rack: String

    /// Its number for Kafka's clients, given when it first registers: 1 for the first node.
    public var broker: BrokerID

    /// What its version understands.
    public var level: FeatureLevel

    /// A registration replaces them, like all else that a node says of itself.
    public var tagged = TaggedFields()

    public init(
        id: NodeID,
        name: String,
        peerAddress: String,
        clientURLs: [String],
        watermark: DiskWatermark = .unknown,
        kafkaAddress: String = "",
        rack: String = "",
        broker: BrokerID = .none,
        level: FeatureLevel = .newest
    ) {
        self.id = id
        self.name = name
        self.peerAddress = peerAddress
        self.clientURLs = clientURLs
        self.watermark = watermark
        self.kafkaAddress = kafkaAddress
        self.rack = rack
        self.broker = broker
        self.level = level
    }

    /// Whether it says the same of itself, whatever its number.
    public func describesAs(_ other: NodeRecord) -> Bool {
        var other = other
        other.broker = broker
        return self == other
    }
}

/// One keyspace, an isolated etcd, and the group that holds it.
public struct KeyspaceRecord: Sendable, Equatable {
    public var name: String
    public var group: GroupID

    /// Who voted when it began, the one that is to lead first; who votes later is in its own log.
    ///
    /// Empty for the keyspace that a cluster begins with: there the nodes' settings say it.
    public var founders: [NodeID]

    public var policy = PlacementPolicy()

    /// The keyspace's replicas; nil while every member holds it.
    public var placed: ReplicatedGroup?

    /// The leader that the reconciler chose while every member holds it; nil leaves that to `founders`.
    public var preferredLeader: NodeID?

    public var tagged = TaggedFields()

    public init(name: String, group: GroupID, founders: [NodeID] = []) {
        self.name = name
        self.group = group
        self.founders = founders
    }
}
