internal import MartletKafkaWire

/// A request message, with the type of its response.
protocol KafkaRequest: KafkaMessage {
    associatedtype Response: KafkaMessage
}

/// A request to a group or transaction coordinator.
protocol CoordinatorRequest: KafkaRequest where Response: CoordinatorResponse {}

protocol CoordinatorResponse {
    /// The response's error or, if it has only errors per partition, that of the first.
    var errorCode: KafkaErrorCode { get }
}

extension ProduceRequest: KafkaRequest { typealias Response = ProduceResponse }
extension FetchRequest: KafkaRequest { typealias Response = FetchResponse }
extension ListOffsetsRequest: KafkaRequest { typealias Response = ListOffsetsResponse }
extension MetadataRequest: KafkaRequest { typealias Response = MetadataResponse }
extension FindCoordinatorRequest: KafkaRequest { typealias Response = FindCoordinatorResponse }
extension DeleteRecordsRequest: KafkaRequest { typealias Response = DeleteRecordsResponse }
extension CreateTopicsRequest: KafkaRequest { typealias Response = CreateTopicsResponse }
extension CreatePartitionsRequest: KafkaRequest { typealias Response = CreatePartitionsResponse }

extension AlterPartitionReassignmentsRequest: KafkaRequest {
    typealias Response = AlterPartitionReassignmentsResponse
}

extension IncrementalAlterConfigsRequest: KafkaRequest {
    typealias Response = IncrementalAlterConfigsResponse
}

extension ShareGroupHeartbeatRequest: CoordinatorRequest {
    typealias Response = ShareGroupHeartbeatResponse
}
extension JoinGroupRequest: CoordinatorRequest { typealias Response = JoinGroupResponse }
extension SyncGroupRequest: CoordinatorRequest { typealias Response = SyncGroupResponse }
extension HeartbeatRequest: CoordinatorRequest { typealias Response = HeartbeatResponse }
extension LeaveGroupRequest: CoordinatorRequest { typealias Response = LeaveGroupResponse }
extension ConsumerGroupHeartbeatRequest: CoordinatorRequest {
    typealias Response = ConsumerGroupHeartbeatResponse
}
extension InitProducerIDRequest: CoordinatorRequest { typealias Response = InitProducerIDResponse }
extension EndTxnRequest: CoordinatorRequest { typealias Response = EndTxnResponse }
extension OffsetFetchRequest: CoordinatorRequest { typealias Response = OffsetFetchResponse }
extension OffsetCommitRequest: CoordinatorRequest { typealias Response = OffsetCommitResponse }
extension TxnOffsetCommitRequest: CoordinatorRequest {
    typealias Response = TxnOffsetCommitResponse
}
extension OffsetDeleteRequest: CoordinatorRequest { typealias Response = OffsetDeleteResponse }
extension DeleteGroupsRequest: CoordinatorRequest { typealias Response = DeleteGroupsResponse }

extension OffsetDeleteResponse: CoordinatorResponse {}
extension ShareGroupHeartbeatResponse: CoordinatorResponse {}
extension JoinGroupResponse: CoordinatorResponse {}
extension SyncGroupResponse: CoordinatorResponse {}
extension HeartbeatResponse: CoordinatorResponse {}
extension LeaveGroupResponse: CoordinatorResponse {}
extension ConsumerGroupHeartbeatResponse: CoordinatorResponse {}
extension InitProducerIDResponse: CoordinatorResponse {}
extension EndTxnResponse: CoordinatorResponse {}
extension OffsetFetchResponse: CoordinatorResponse {}

extension OffsetCommitResponse: CoordinatorResponse {
    var errorCode: KafkaErrorCode {
        topics.first?.partitions.first?.errorCode ?? .unknownServerError
    }
}

extension DeleteGroupsResponse: CoordinatorResponse {
    var errorCode: KafkaErrorCode { groups.first?.errorCode ?? .unknownServerError }
}

extension TxnOffsetCommitResponse: CoordinatorResponse {
    var errorCode: KafkaErrorCode {
        topics.first?.partitions.first?.errorCode ?? .unknownServerError
    }
}

extension KafkaErrorCode {
    /// Whether the same request should be sent again.
    ///
    /// It may or may not have had an effect.
    var isRetriable: Bool {
        switch self {
        case .concurrentTransactions, .coordinatorNotAvailable, .coordinatorLoadInProgress,
            .notCoordinator, .unstableOffsetCommit, .notLeaderOrFollower, .requestTimedOut,
            .kafkaStorageError, .notEnoughReplicas, .unknownTopicOrPartition, .fencedLeaderEpoch,
            .unknownLeaderEpoch:
            true
        default: false
        }
    }
}
