internal import MartletController
internal import MartletCryptography

extension ClusterRecord {
    /// Whether the record can wait while the control group's log is too long.
    ///
    /// Deletions cannot, nor what runs the cluster, restricts a client or frees disk space.
    func mayThrottle(in image: MetadataImage) -> Bool {
        switch self {
        case .withLiveness(_, let record), .withCapacities(_, let record),
            .withConditions(_, let record), .withFields(_, let record):
            record.mayThrottle(in: image)
        case .topicCreated, .partitionsAdded, .placedKeyspaceCreated,
            .tenancyChanged(.tenantCreated), .tenancyChanged(.aclsCreated):
            true
        case .keyspaceCreated(let name): name != KeyspaceName.ofDefault
        case .topicConfigured(let name, let settings, _):
            !settings.isEmpty
                && !settings.contains { $0.lowersRetention(of: image.topic(named: name)) }
        case .groupConfigured(let config, _): !config.settings.isEmpty
        case .userChanged(let change): !change.credentials.isEmpty
        case .tenancyChanged(.accessChanged(_, .groupSet(let group))): !group.members.isEmpty
        case .nodeRegistered, .keyspaceDropped, .membersFounded, .memberAdded, .memberPromoted,
            .memberRemoved, .memberRemoval, .memberUpdated, .topicDropped, .clusterConfigured,
            .coordinatorsFounded, .partitionMoved, .moveConcluded, .copiesThrottled, .leadersWanted,
            .userDropped, .ownerDeleted, .nodeLocated, .memberDrained, .keyspacePolicySet,
            .movesStarted,
            .controlVotersChosen, .votersConfigured, .tenancyChanged, .cacheChanged, .trashChanged:
            false
        }
    }
}

extension TopicSetting {
    /// A negative value means no limit.
    fileprivate func lowersRetention(of topic: TopicRecord?) -> Bool {
        guard name.hasSuffix("retention.ms") || name.hasSuffix("retention.bytes"), let topic,
            let new = UInt64(value)
        else { return false }
        let old = topic.settings.first { $0.name == name }.flatMap { UInt64($0.value) }
        return new < old ?? .max
    }
}
