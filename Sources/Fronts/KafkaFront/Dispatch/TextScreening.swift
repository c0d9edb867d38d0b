internal import MartletKafkaWire

extension KafkaAPI {
    /// Whether a request can name a group or transactional ID, which may have long runs of combining marks.
    ///
    /// The reader does not screen such a request. Its handler compares bytes, except in `comparedText`.
    var namesStoredIDs: Bool {
        switch self {
        case .findCoordinator, .joinGroup, .syncGroup, .heartbeat, .leaveGroup,
            .consumerGroupHeartbeat, .consumerGroupDescribe, .offsetCommit, .offsetFetch,
            .offsetDelete, .describeGroups, .deleteGroups, .produce, .initProducerID,
            .addPartitionsToTxn, .addOffsetsToTxn, .endTxn, .txnOffsetCommit, .describeTransactions,
            .shareFetch, .shareAcknowledge, .shareGroupHeartbeat, .shareGroupDescribe,
            .describeShareGroupOffsets, .alterShareGroupOffsets, .deleteShareGroupOffsets,
            .describeConfigs, .alterConfigs, .incrementalAlterConfigs:
            true
        default: false
        }
    }
}

extension PolicedRequest {
    var comparedText: [String] { [] }
}

extension ConsumerGroupHeartbeatRequest {
    var comparedText: [String] { [serverAssignor ?? "", subscribedTopicRegex ?? ""] }
}

extension DescribeConfigsRequest {
    var comparedText: [String] {
        resources.flatMap {
            compared($0.resourceName, $0.resourceType) + ($0.configurationKeys ?? [])
        }
    }
}

extension AlterConfigsRequest {
    var comparedText: [String] {
        resources.flatMap { compared($0.resourceName, $0.resourceType) }
            + resources.flatMap(\.configs).flatMap { [$0.name, $0.value ?? ""] }
    }
}

extension IncrementalAlterConfigsRequest {
    var comparedText: [String] {
        resources.flatMap { compared($0.resourceName, $0.resourceType) }
            + resources.flatMap(\.configs).flatMap { [$0.name, $0.value ?? ""] }
    }
}

private func compared(_ resourceName: String, _ type: Int8) -> [String] {
    type == ConfigResource.group.rawValue ? [] : [resourceName]
}
