internal import MartletController
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// What a request needs before its handler runs.
enum RequestPolicy {
    /// Nothing: the request precedes or is part of a login.
    case open

    /// Admission only; the handler authorizes each topic, group or ID that the request names or lists.
    case perResource

    /// These permissions in the caller's tenant; `denial` makes the response if one is missing.
    case all([(ACLOperation, ACLResource)], denial: (KafkaErrorCode) -> any KafkaMessage)

    /// This operation on the cluster resource of `default`.
    case nodes(ACLOperation, denial: (KafkaErrorCode) -> any KafkaMessage)

    static func one(
        _ operation: ACLOperation,
        _ resource: ACLResource,
        denial: @escaping (KafkaErrorCode) -> any KafkaMessage
    ) -> RequestPolicy {
        .all([(operation, resource)], denial: denial)
    }

    /// The response to a caller that does not satisfy the policy, or nil if it does.
    func denial(by authorizer: Authorizer) -> (any KafkaMessage)? {
        switch self {
        case .open, .perResource: nil
        case .all(let required, let denial):
            required.first { !authorizer.authorize($0.0, $0.1) }.map { denial($0.1.type.denial) }
        case .nodes(let operation, let denial):
            authorizer.authorizeOnNodes(operation) ? nil : denial(.clusterAuthorizationFailed)
        }
    }
}

/// A request with a declared policy; the dispatcher cannot route any other.
protocol PolicedRequest: KafkaMessage {
    func policy(version: Int16) -> RequestPolicy

    /// The fields that are compared as strings, if the reader does not screen them (`namesStoredIDs`).
    var comparedText: [String] { get }
}

/// A request whose policy is ``RequestPolicy/open``.
protocol OpenRequest: PolicedRequest {}

extension OpenRequest {
    func policy(version: Int16) -> RequestPolicy { .open }
}

/// A request whose policy is ``RequestPolicy/perResource``.
protocol PerResourceRequest: PolicedRequest {}

extension PerResourceRequest {
    func policy(version: Int16) -> RequestPolicy { .perResource }
}

extension APIVersionsRequest: OpenRequest {}
extension SASLHandshakeRequest: OpenRequest {}
extension SASLAuthenticateRequest: OpenRequest {}

extension ProduceRequest: PerResourceRequest {}
extension FetchRequest: PerResourceRequest {}
extension ListOffsetsRequest: PerResourceRequest {}
extension OffsetForLeaderEpochRequest: PerResourceRequest {}
extension DeleteRecordsRequest: PerResourceRequest {}
extension DescribeProducersRequest: PerResourceRequest {}
extension MetadataRequest: PerResourceRequest {}
extension DescribeClusterRequest: PerResourceRequest {}
extension DescribeTopicPartitionsRequest: PerResourceRequest {}
extension FindCoordinatorRequest: PerResourceRequest {}
extension CreateTopicsRequest: PerResourceRequest {}
extension DeleteTopicsRequest: PerResourceRequest {}
extension CreatePartitionsRequest: PerResourceRequest {}
extension DescribeConfigsRequest: PerResourceRequest {}
extension AlterConfigsRequest: PerResourceRequest {}
extension IncrementalAlterConfigsRequest: PerResourceRequest {}
extension OffsetFetchRequest: PerResourceRequest {}
extension DescribeGroupsRequest: PerResourceRequest {}
extension ConsumerGroupDescribeRequest: PerResourceRequest {}
extension ShareGroupDescribeRequest: PerResourceRequest {}
extension DescribeShareGroupOffsetsRequest: PerResourceRequest {}
extension ListGroupsRequest: PerResourceRequest {}
extension DeleteGroupsRequest: PerResourceRequest {}
extension InitProducerIDRequest: PerResourceRequest {}
extension AddPartitionsToTxnRequest: PerResourceRequest {}
extension DescribeTransactionsRequest: PerResourceRequest {}
extension ListTransactionsRequest: PerResourceRequest {}

extension JoinGroupRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .one(.read, .group(groupID)) {
            JoinGroupResponse(
                errorCode: $0,
                protocolName: version >= 7 ? nil : .empty,
                memberID: memberID
            )
        }
    }
}

extension SyncGroupRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .one(.read, .group(groupID)) { SyncGroupResponse(errorCode: $0) }
    }
}

extension HeartbeatRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .one(.read, .group(groupID)) { HeartbeatResponse(errorCode: $0) }
    }
}

extension LeaveGroupRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .one(.read, .group(groupID)) { LeaveGroupResponse(errorCode: $0) }
    }
}

extension ConsumerGroupHeartbeatRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        let topics = (subscribedTopicNames ?? []).map {
            (ACLOperation.describe, ACLResource.topic($0))
        }
        return .all([(.read, .group(groupID))] + topics) {
            ConsumerGroupHeartbeatResponse(errorCode: $0)
        }
    }
}

extension ShareGroupHeartbeatRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        let topics = (subscribedTopicNames ?? []).map {
            (ACLOperation.describe, ACLResource.topic($0))
        }
        return .all([(.read, .group(groupID))] + topics) {
            ShareGroupHeartbeatResponse(errorCode: $0)
        }
    }
}

extension ShareFetchRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .one(.read, .group(groupID ?? .empty)) { ShareFetchResponse(errorCode: $0) }
    }
}

extension ShareAcknowledgeRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .one(.read, .group(groupID ?? .empty)) { ShareAcknowledgeResponse(errorCode: $0) }
    }
}

extension AlterShareGroupOffsetsRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .one(.read, .group(groupID)) { AlterShareGroupOffsetsResponse(errorCode: $0) }
    }
}

extension DeleteShareGroupOffsetsRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .one(.delete, .group(groupID)) { DeleteShareGroupOffsetsResponse(errorCode: $0) }
    }
}

extension OffsetCommitRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .one(.read, .group(groupID)) { code in
            let answers = topics.map { topic in
                let partitions = topic.partitions.map {
                    OffsetCommitResponse.Partition(index: $0.index, errorCode: code)
                }
                return OffsetCommitResponse.Topic(
                    name: topic.name,
                    topicID: topic.topicID,
                    partitions: partitions
                )
            }
            return OffsetCommitResponse(topics: answers)
        }
    }
}

extension OffsetDeleteRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .one(.delete, .group(groupID)) { OffsetDeleteResponse(errorCode: $0) }
    }
}

extension AddOffsetsToTxnRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .all([(.write, .transactionalID(transactionalID)), (.read, .group(groupID))]) {
            AddOffsetsToTxnResponse(errorCode: $0)
        }
    }
}

extension EndTxnRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .one(.write, .transactionalID(transactionalID)) { EndTxnResponse(errorCode: $0) }
    }
}

extension TxnOffsetCommitRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .all([(.write, .transactionalID(transactionalID)), (.read, .group(groupID))]) { code in
            response { _ in code }
        }
    }
}

extension WriteTxnMarkersRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .one(.alter, .cluster) { code in
            WriteTxnMarkersResponse(
                self,
                markers.flatMap(\.topics).flatMap(\.partitions).map { _ in code }
            )
        }
    }
}

extension DescribeLogDirsRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .one(.describe, .cluster) { DescribeLogDirsResponse(errorCode: $0) }
    }
}

extension ListConfigResourcesRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .one(.describeConfigs, .cluster) { ListConfigResourcesResponse(errorCode: $0) }
    }
}

extension ListPartitionReassignmentsRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .one(.describe, .cluster) {
            ListPartitionReassignmentsResponse(errorCode: $0, errorMessage: nil)
        }
    }
}

extension AlterPartitionReassignmentsRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .nodes(.alter) { AlterPartitionReassignmentsResponse(errorCode: $0, errorMessage: nil) }
    }
}

extension ElectLeadersRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .nodes(.alter) { code in
            let topics = (topicPartitions ?? []).map { topic in
                let partitions = topic.partitions.map {
                    ElectLeadersResponse.Partition(index: $0, errorCode: code, errorMessage: nil)
                }
                return ElectLeadersResponse.Topic(name: topic.name, partitions: partitions)
            }
            return ElectLeadersResponse(errorCode: code, topics: topics)
        }
    }
}

extension DescribeQuorumRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .nodes(.describe) { DescribeQuorumResponse(errorCode: $0, errorMessage: nil) }
    }
}

extension DescribeUserSCRAMCredentialsRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .one(.describe, .cluster) {
            DescribeUserSCRAMCredentialsResponse(errorCode: $0, errorMessage: nil)
        }
    }
}

extension AlterUserSCRAMCredentialsRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .one(.alter, .cluster) { code in
            let names = (deletions.map(\.name) + upsertions.map(\.name)).once
            return AlterUserSCRAMCredentialsResponse(
                users: names.map { .init(name: $0, errorCode: code, errorMessage: nil) }
            )
        }
    }
}

extension DescribeACLsRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .one(.describe, .cluster) { DescribeACLsResponse(errorCode: $0, errorMessage: nil) }
    }
}

extension CreateACLsRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .one(.alter, .cluster) { code in
            CreateACLsResponse(
                results: creations.map { _ in .init(errorCode: code, errorMessage: nil) }
            )
        }
    }
}

extension DeleteACLsRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .one(.alter, .cluster) { code in
            DeleteACLsResponse(
                results: filters.map { _ in .init(errorCode: code, errorMessage: nil) }
            )
        }
    }
}

extension DescribeClientQuotasRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .one(.describeConfigs, .cluster) {
            DescribeClientQuotasResponse(errorCode: $0, errorMessage: nil, entries: nil)
        }
    }
}

extension AlterClientQuotasRequest: PolicedRequest {
    func policy(version: Int16) -> RequestPolicy {
        .one(.alterConfigs, .cluster) { code in
            response(entries.map { _ in AdminError(code, "not authorized to alter quotas") })
        }
    }
}
