internal import MartletController
internal import MartletCryptography
internal import MartletModel

// What commands, snapshots and peer notes have in common.
extension MetadataLayouts {
    static let nodeID = identifier(NodeID.self)
    static let nodeIDs = list(nodeID, max: Controller.nodesMax)
    static let groupID = identifier(GroupID.self)
    static let level = identifier(FeatureLevel.self)
    static let trashID: ByteLayout<TrashID> = varint.map({ TrashID($0) }, stored: { $0.number })
    static let urls = list(text, max: ControlPlaneLimits.urlsPerNodeMax)
    static let names = list(text, max: Controller.topicSettingsMax)

    /// A number whose range the controller checks, on every node alike.
    static let unchecked = count(max: Int(Int32.max))

    /// Each is a tag (1) and a length-prefixed value, in ascending order of tags, until the bytes end.
    static let taggedFields = ByteLayout<TaggedFields>(
        read: { (reader) throws(DecodeError) in
            var fields = TaggedFields()
            while !reader.isAtEnd {
                let tag = try reader.byte()
                guard fields.tags.last.map({ $0 < tag }) ?? true else {
                    throw .malformed("tagged field \(tag) is out of order")
                }
                fields[tag] = try reader.lengthPrefixed(limit: TaggedFields.valueBytesMax).compacted
            }
            return fields
        },
        write: { fields, writer in
            for tag in fields.tags {
                writer.byte(tag)
                writer.lengthPrefixed(fields[tag])
            }
        }
    )

    /// The fields with which a node's record begins.
    static let node = ByteLayout<NodeRecord>.record(
        .argument(\.id, nodeID),
        .argument(\.name, text),
        .argument(\.peerAddress, text),
        .argument(\.clientURLs, urls)
    ) { NodeRecord(id: $0, name: $1, peerAddress: $2, clientURLs: $3, level: .first) }

    static let watermark = ByteLayout<DiskWatermark>.record(
        .argument(\.incarnation, identifier(Incarnation.self)),
        .argument(\.batch, varint),
        make: DiskWatermark.init
    )

    static let shardBatches = list(varint, max: ShardMap.shardsMax - 1)

    /// Zero stands for none; a capacity is written as one more than its value.
    static let replicaCapacity: ByteLayout<Int?> = varint.map(
        { $0 == 0 ? nil : Int(clamping: $0 - 1) },
        stored: { $0.map { UInt64($0) + 1 } ?? 0 }
    )

    private static let kafkaEndpoint = ByteLayout<KafkaEndpoint>.record(
        .argument(\.name, text),
        .argument(\.address, text),
        make: KafkaEndpoint.init
    )

    /// A flag that is no longer used, and at most as many listeners as a node has ports.
    static let kafkaEndpoints: ByteLayout<[KafkaEndpoint]> =
        pair(flag, list(kafkaEndpoint, max: Int(UInt16.max))).map({ $1 }, stored: { (false, $0) })

    static let member = ByteLayout<MemberRecord>.record(
        .argument(\.id, nodeID),
        .argument(\.isLearner, flag),
        .argument(\.peerURLs, urls)
    ) { MemberRecord(id: $0, peerURLs: $2, isLearner: $1) }

    static let members = list(member, max: Controller.nodesMax)

    static let topicID = ByteLayout<TopicID>.record(
        .argument(\.high, fixed(UInt64.self)),
        .argument(\.low, fixed(UInt64.self)),
        make: TopicID.init
    )

    static let setting = ByteLayout<TopicSetting>.record(
        .argument(\.name, text),
        .argument(\.value, text),
        make: TopicSetting.init
    )

    static let settings = list(setting, max: Controller.topicSettingsMax)

    static let groupConfig = ByteLayout<GroupConfig>.record(
        .argument(\.group, bytes),
        .argument(\.settings, settings),
        make: GroupConfig.init
    )

    static let throttle = ByteLayout<CopyThrottle>.record(
        .argument(\.node, nodeID),
        .argument(\.bytesPerSecond, rate),
        make: CopyThrottle.init
    )

    private static let rate: ByteLayout<UInt64?> =
        pair(flag, varint).map({ $0 ? $1 : nil }, stored: { ($0 != nil, $0 ?? 0) })

    /// Zero stands for nil; a count below one is written as one, which the controller treats alike.
    static let replicaCount: ByteLayout<Int?> = varint.map(
        { $0 == 0 ? nil : Int(clamping: $0) },
        stored: { $0.map { UInt64(max(1, $0)) } ?? 0 }
    )

    static let policy = ByteLayout<PlacementPolicy>.record(
        .argument(\.replicas, replicaCount),
        .argument(\.regions, names),
        .argument(\.leaderRegion, textOrNil),
        make: PlacementPolicy.init
    )

    private static let credential = ByteLayout<SCRAMCredential>.record(
        .argument(\.mechanism, code(SCRAMMechanism.self)),
        .argument(\.iterations, unchecked),
        .argument(\.salt, bytes),
        .argument(\.storedKey, bytes),
        .argument(\.serverKey, bytes),
        make: SCRAMCredential.init(mechanism:iterations:salt:storedKey:serverKey:)
    )

    static let credentials = list(credential, max: SCRAMMechanism.allCases.count)

    static let deletion = ByteLayout<TrashItem.Deletion>.record(
        .argument(\.kind, code(TrashItem.Kind.self)),
        .argument(\.name, text),
        .argument(\.time, fixed(Int64.self)),
        .argument(\.deadline, fixed(Int64.self)),
        make: TrashItem.Deletion.init
    )
}
