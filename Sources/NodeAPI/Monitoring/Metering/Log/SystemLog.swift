internal import MartletController
internal import MartletModel

/// One of the topics that this module writes; only its first partition is used.
///
/// The raw values are in peer notes.
enum SystemLog: UInt8, Sendable, CaseIterable {
    case audit = 1
    case usage = 2

    var topicName: String {
        switch self {
        case .audit: SystemTopic.audit
        case .usage: SystemTopic.usage
        }
    }

    /// A fixed ID tells this topic from one that a user of an older version gave the same name.
    private var topicID: TopicID { TopicID(high: 0x6d61_7274_6c65_7400, low: UInt64(rawValue)) }

    private var retentionMilliseconds: Int64 {
        switch self {
        case .audit: MeteringLimits.auditRetentionMilliseconds
        case .usage: MeteringLimits.usageRetentionMilliseconds
        }
    }

    /// Whether the cluster requires authentication, or has done so before.
    ///
    /// Turning authentication off again must not go unrecorded, and neither must what follows.
    static func isEnabled(in image: MetadataImage) -> Bool {
        image.tenancy.requiresAuthentication || image.topic(audit.topicID) != nil
    }

    func group(in image: MetadataImage) -> GroupID? {
        image.topic(named: topicName)?.partitions.first?.group
    }

    /// A topic with one partition, which gains replicas as the cluster grows to three nodes.
    var creation: TopicCreation {
        TopicCreation(
            name: topicName,
            id: topicID,
            partitionCount: 1,
            replicationFactor: 1,
            settings: [
                TopicSetting(name: "cleanup.policy", value: "delete"),
                TopicSetting(
                    name: PlacementPolicy.replicasSetting,
                    value: PlacementPolicy.automaticReplicas
                ),
                TopicSetting(name: "retention.bytes", value: "-1"),
                TopicSetting(name: "retention.ms", value: "\(retentionMilliseconds)"),
            ]
        )
    }
}
