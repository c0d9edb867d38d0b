public import MartletClientCore
public import MartletController
internal import MartletKafkaWire
internal import MartletModel

extension KafkaCluster {
    public var permissions: KafkaPermissions { KafkaPermissions(cluster: self) }
}

/// Most Kafka requests have no dry run, so a preview asks for the authorized operations (KIP-430).
public struct KafkaPermissions: Sendable {
    /// Later versions of DescribeGroups tell nothing about a group that does not exist (KIP-1043).
    private static let describeGroupsVersionMax: Int16 = 5

    let cluster: any KafkaCluster

    /// Throws if the cluster reports that the caller may not do this with a topic.
    public func require(_ operation: ACLOperation, onTopic name: String) async throws {
        guard TopicName.isSound(name) else { return }
        let request = MetadataRequest(
            topics: [MetadataRequest.Topic(name: ByteSlice(name))],
            allowAutoTopicCreation: false,
            includeTopicAuthorizedOperations: true
        )
        let response: MetadataResponse = try await cluster.call(request)
        for topic in response.topics where operation.isMissing(in: topic.topicAuthorizedOperations)
        {
            try KafkaErrorCode.topicAuthorizationFailed.check(about: "topic '\(name)'")
        }
    }

    /// Throws if the cluster reports that the caller may not do this with a consumer group or a queue.
    public func require(_ operation: ACLOperation, onGroup name: String) async throws {
        let request = DescribeGroupsRequest(
            groups: [ByteSlice(name)],
            includeAuthorizedOperations: true
        )
        try await cluster.persist { () async throws(KafkaClientError) in
            let response: DescribeGroupsResponse = try await cluster.call(
                request,
                at: cluster.locateCoordinator(of: name),
                versionLimit: Self.describeGroupsVersionMax
            )
            for group in response.groups {
                let isDenied = operation.isMissing(in: group.authorizedOperations)
                let code: KafkaErrorCode = isDenied ? .groupAuthorizationFailed : group.errorCode
                try code.check(about: "group '\(name)'")
            }
        }
    }

    func requireOnCluster(_ operation: ACLOperation) async throws {
        let request = DescribeClusterRequest(includeClusterAuthorizedOperations: true)
        let response: DescribeClusterResponse = try await cluster.call(request)
        guard operation.isMissing(in: response.clusterAuthorizedOperations) else { return }
        try KafkaErrorCode.clusterAuthorizationFailed.check(about: "the cluster")
    }

    /// Throws if the caller may not set the offsets of a consumer group or a queue in a topic.
    public func requireReset(of group: String, in topic: String) async throws {
        try await require(.read, onGroup: group)
        try await require(.read, onTopic: topic)
    }
}

extension ACLOperation {
    /// The set is negative if the server did not report it.
    fileprivate func isMissing(in authorized: Int32) -> Bool {
        authorized >= 0 && authorized & (1 << rawValue) == 0
    }
}
