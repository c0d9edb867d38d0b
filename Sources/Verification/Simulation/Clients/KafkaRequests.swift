internal import MartletKafkaWire

/// A request message, with the type of its response.
protocol KafkaRequest: KafkaMessage {
    associatedtype Response: KafkaMessage
}

/// A request to a group or transaction coordinator.
protocol CoordinatorRequest: KafkaRequest {
    /// The response's error or, if it has only errors per partition, that of the first.
    static func errorCode(of response: Response) -> KafkaErrorCode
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

    static func errorCode(of response: Response) -> KafkaErrorCode { response.errorCode }
}

extension JoinGroupRequest: CoordinatorRequest {
    typealias Response = JoinGroupResponse

    static func errorCode(of response: Response) -> KafkaErrorCode { response.errorCode }
}

extension SyncGroupRequest: CoordinatorRequest {
    typealias Response = SyncGroupResponse

    static func errorCode(of response: Response) -> KafkaErrorCode { response.errorCode }
}

extension HeartbeatRequest: CoordinatorRequest {
    typealias Response = HeartbeatResponse

    static func errorCode(of response: Response) -> KafkaErrorCode { response.errorCode }
}

extension LeaveGroupRequest: CoordinatorRequest {
    typealias Response = LeaveGroupResponse

    static func errorCode(of response: Response) -> KafkaErrorCode { response.errorCode }
}

extension ConsumerGroupHeartbeatRequest: CoordinatorRequest {
    typealias Response = ConsumerGroupHeartbeatResponse

    static func errorCode(of response: Response) -> KafkaErrorCode {
        response.errorCode
    }
}

extension InitProducerIDRequest: CoordinatorRequest {
    typealias Response = InitProducerIDResponse

    static func errorCode(of response: Response) -> KafkaErrorCode {
        response.errorCode
    }
}

extension EndTxnRequest: CoordinatorRequest {
    typealias Response = EndTxnResponse

    static func errorCode(of response: Response) -> KafkaErrorCode { response.errorCode }
}

extension OffsetFetchRequest: CoordinatorRequest {
    typealias Response = OffsetFetchResponse

    static func errorCode(of response: Response) -> KafkaErrorCode { response.errorCode }
}

extension OffsetCommitRequest: CoordinatorRequest {
    typealias Response = OffsetCommitResponse

    static func errorCode(of response: Response) -> KafkaErrorCode {
        response.topics.first?.partitions.first?.errorCode ?? .unknownServerError
    }
}

extension TxnOffsetCommitRequest: CoordinatorRequest {
    typealias Response = TxnOffsetCommitResponse

    static func errorCode(of response: Response) -> KafkaErrorCode {
        response.topics.first?.partitions.first?.errorCode ?? .unknownServerError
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
