public import MartletModel

/// The control group's state machine: what the cluster is.
///
/// Every node follows the control group, so that each reads the metadata locally. The state is an
/// immutable image; an applied record gives the next image and a delta that says what changed.
public struct Controller: Sendable, Equatable {
    /// The module's limits for whoever reads images from bytes, as the module bears this type's name.
    public static let nodesMax = Limits.nodesMax
    public static let keyspacesMax = Limits.keyspacesMax
    public static let removedMembersMax = Limits.removedMembersMax
    public static let topicsMax = Limits.topicsMax
    public static let partitionsMax = Limits.partitionsMax
    public static let partitionsOfTopicMax = Limits.partitionsOfTopicMax
    public static let topicSettingsMax = Limits.topicSettingsMax
    public static let coordinatorsMax = Limits.coordinators
    public static let usersMax = Limits.usersMax
    public static let movesPerBatchMax = Limits.movesPerBatchMax

    public internal(set) var image: MetadataImage

    public init(image: MetadataImage = MetadataImage()) { self.image = image }

    /// Applies a committed record; says what it changed, which may be nothing.
    public mutating func apply(_ record: ClusterRecord) -> MetadataDelta {
        let wasVolatile = image.servesVolatileDefault
        let delta = apply(record, hints: PlacementHints())
        if wasVolatile, !image.servesVolatileDefault { image.recordVolatileTenants() }
        return delta
    }

    private mutating func apply(_ record: ClusterRecord, hints: PlacementHints) -> MetadataDelta {
        let delta = dispatch(record, hints: hints)
        if delta == .members { image.updateControlVoters(down: hints.down) }
        return delta
    }

    private mutating func dispatch(_ record: ClusterRecord, hints: PlacementHints) -> MetadataDelta
    {
        switch record {
        case .withLiveness(let down, let record):
            return apply(record, hints: PlacementHints(down: down, capacities: hints.capacities))
        case .withCapacities(let capacities, let record):
            let former = image
            let delta = apply(
                record,
                hints: PlacementHints(down: hints.down, capacities: capacities)
            )
            guard let excess = image.excess(over: capacities, since: former) else { return delta }
            image = former
            return .refused(.replicaLimitExceeded(excess))
        case .withConditions(let conditions, let record):
            return conditions.allSatisfy(image.meets)
                ? apply(record, hints: hints) : .refused(.conditionFailed)
        case .withFields(let fields, let record):
            let delta = dispatch(record, hints: hints)
            if case .refused = delta { return delta }
            image.store(fields, of: record)
            return delta
        case .memberRemoval(let id, let step):
            return advanceRemoval(of: id, by: step, down: hints.down)
        case .nodeRegistered(let node): return register(node)
        case .keyspaceCreated(let name): return createKeyspace(name, hints: hints)
        case .keyspaceDropped(let name): return dropKeyspace(name)
        case .membersFounded(let members): return found(members)
        case .memberAdded(let member): return add(member)
        case .memberPromoted(let id): return promote(id)
        case .memberRemoved(let id): return remove(id)
        case .memberUpdated(let id, let peerURLs): return update(id, peerURLs: peerURLs)
        case .topicCreated(let creation): return createTopic(creation, hints: hints)
        case .topicDropped(let name): return dropTopic(name)
        case .partitionsAdded(let name, let count, let placement):
            return addPartitions(to: name, upTo: count, placement, hints: hints)
        case .topicConfigured(let name, let settings, let removed):
            return configureTopic(name, settings, removing: removed)
        case .groupConfigured(let change, let removed):
            return configureGroup(change, removing: removed)
        case .clusterConfigured(let change): return configureCluster(change)
        case .votersConfigured(let change, let down):
            return apply(.clusterConfigured(change), hints: PlacementHints(down: down))
        case .coordinatorsFounded: return foundCoordinators(hints: hints)
        case .partitionMoved(let topic, let partition, let replicas):
            return movePartition(partition, of: topic, to: replicas)
        case .moveConcluded(let group, let change): return concludeMove(of: group, change)
        case .copiesThrottled(let throttle): return throttleCopies(throttle)
        case .leadersWanted(let groups): return .leadersWanted(groups)
        case .userChanged(let change): return changeUser(change)
        case .userDropped(let name): return dropUser(name)
        case .ownerDeleted(let owner, let time): return delete(owner, at: time)
        case .nodeLocated(let id, let region): return locate(id, in: region, down: hints.down)
        case .memberDrained(let id, let isDrained): return drain(id, isDrained)
        case .placedKeyspaceCreated(let name, let policy):
            return createKeyspace(name, policy, hints: hints)
        case .keyspacePolicySet(let name, let policy): return setPolicy(policy, ofKeyspace: name)
        case .movesStarted(let moves): return startMoves(moves)
        case .controlVotersChosen(let voters): return chooseControlVoters(voters)
        case .tenancyChanged(let change): return changeTenancy(change, hints: hints)
        case .cacheChanged(let change): return changeCache(change)
        case .trashChanged(let change): return changeTrash(change)
        }
    }
}

/// What one record changed.
public enum MetadataDelta: Sendable, Equatable {
    case unchanged
    case node(NodeRecord)
    case keyspace(KeyspaceRecord)
    case keyspaceDropped(KeyspaceRecord)

    /// Who belongs to the cluster, how many of them vote, or where a member is reached.
    case members

    /// The topic is new, or has grown: its partitions from that one on are.
    case topic(TopicRecord, addedFrom: Int)
    case topicDropped(TopicRecord)
    case topicConfigured(TopicRecord)
    case groupConfigured
    case clusterConfigured
    case coordinators([ReplicatedGroup])

    /// Other members are to hold the partition, or no others any longer.
    case replicas(TopicRecord, partition: Int)

    /// These groups, of any kind, have other replicas or another preferred leader.
    case groupsMoved([GroupID])

    /// A node's region or a keyspace's policy changed; no replica has moved yet.
    case policyChanged
    case copiesThrottled
    case leadersWanted([GroupID])
    case user(UserRecord)
    case userDropped(String)

    /// A new tenant gives `keyspace` instead.
    case tenancyChanged
    case cacheChanged

    /// An item entered the trash or was restored; a purge gives `topicDropped` or `keyspaceDropped`.
    case trashChanged

    /// The groups are those of the tenant's partitions and keyspaces.
    case tenantDeleted(groups: [GroupID])

    /// The ACLs that each filter matched.
    case aclsDeleted([[ACLBinding]])
    case refused(MetadataRefusal)
}

/// Why a record was not taken.
public enum MetadataRefusal: Sendable, Equatable {
    case nameTaken(KeyspaceRecord)

    /// No name of a keyspace: see `KeyspaceName`.
    case nameMalformed(String)

    case keyspaceNotFound(String)

    /// The keyspace that a cluster begins with stays.
    case defaultKeyspaceStays
    case tooManyNodes(limit: Int)
    case tooManyKeyspaces(limit: Int)

    /// The cluster's first leader has not yet said who belongs to it; to be tried again.
    case notFounded

    /// The metadata does not meet a `MetadataCondition` of the record.
    case conditionFailed

    case memberExists(NodeID)
    case memberNotFound(NodeID)
    case peerURLTaken(String)
    case notLearner(NodeID)
    case tooManyLearners(limit: Int)
    case lastVoter(NodeID)

    /// The member holds replicas of these groups, which have no live majority to hand them over.
    case removalLosesData([String])

    /// No name of a topic: see `TopicName`.
    case topicNameMalformed(String)
    case topicExists(String)
    case topicNotFound(String)
    case tooManyTopics(limit: Int)
    case tooManyTopicSettings(limit: Int)
    case tooManyGroupConfigs(limit: Int)
    case partitionCountOutOfRange(limit: Int)
    case tooManyPartitions(limit: Int)
    case replicaLimitExceeded(ReplicaExcess)

    /// A topic's partitions only become more; it has that many.
    case partitionsNotMore(Int)

    /// There are not as many voting members as replicas are wanted, or none is wanted.
    case tooFewMembers(Int, wanted: Int)

    case partitionNotFound(topic: String, partition: Int)

    /// Replicas are on voting members, on each once, and on one at least.
    case placementUnsound

    /// There is no move that could be called off.
    case notMoving

    case placement(PlacementProblem)
    case tenancy(TenancyError)

    case notInTrash(TrashID)
    case trashFull(limit: Int)

    case userNameMalformed(String)
    case userExists(String)
    case userNotFound(String)

    /// The user has no credential for a mechanism that is to go.
    case credentialNotFound(String)
    case credentialMalformed(String)
    case tooManyUsers(limit: Int)
}
