import Bytes
import Controller
import KafkaWire

@testable import KafkaFront

/// One API's request about some resources, and the permissions that Kafka requires for it.
struct Probe {
    enum Kind {
        /// A caller without the permissions gets an authorization error.
        case resource

        /// A caller without the permissions gets a list without the resource.
        case list

        /// Only the default tenant can have the permissions.
        case nodes
        case open
    }

    let needs: [(ACLOperation, ACLResource)]
    let kind: Kind

    /// Sends the request in a version; the response is nil if the connection closed instead.
    let send: (Client, Int16) throws -> (any KafkaMessage)?

    init<Response: KafkaMessage>(
        _ request: some KafkaMessage,
        _ response: Response.Type,
        needs: [(ACLOperation, ACLResource)],
        kind: Kind = .resource
    ) {
        self.needs = needs
        self.kind = kind
        send = { client, version in
            try client.send(request, version: version)
            client.runWorkers()
            return try client.answer(version: version) as Response?
        }
    }
}

/// The resources that probes name.
struct ProbeTarget {
    var topic: ByteSlice
    var topicID: KafkaUUID
    var group: ByteSlice
    var producer: Transactor

    private var id: ByteSlice { producer.id }

    private var offsets: OffsetFetchRequest.Topic {
        .init(name: topic, topicID: topicID, partitions: [0])
    }

    private var produce: ProduceRequest {
        var request = ProduceRequest(value: "probe", to: topic)
        request.topics[0].topicID = topicID
        request.transactionalID = id
        return request
    }

    private var addPartitions: AddPartitionsToTxnRequest {
        var request = producer.add(topic.text)
        request.transactions = [.init(transactionalID: id, topics: request.topics)]
        return request
    }

    /// The switch is exhaustive, so a new API does not compile without a probe.
    func probe(_ api: KafkaAPI) -> Probe {
        switch api {
        case .produce:
            Probe(
                produce,
                ProduceResponse.self,
                needs: [(.write, .topic(topic)), (.write, .transactionalID(id))]
            )
        case .fetch:
            Probe(
                FetchRequest(allOf: topic, id: topicID),
                FetchResponse.self,
                needs: [(.read, .topic(topic))]
            )
        case .listOffsets:
            Probe(
                ListOffsetsRequest(topics: [
                    .init(name: topic, partitions: [.init(index: 0, timestamp: -1)])
                ]),
                ListOffsetsResponse.self,
                needs: [(.describe, .topic(topic))]
            )
        case .metadata:
            Probe(
                MetadataRequest(topics: [.init(name: topic)], allowAutoTopicCreation: false),
                MetadataResponse.self,
                needs: [(.describe, .topic(topic))]
            )
        case .offsetCommit:
            Probe(
                OffsetCommitRequest(9, of: topic, id: topicID, for: group),
                OffsetCommitResponse.self,
                needs: [(.read, .group(group)), (.read, .topic(topic))]
            )
        case .offsetFetch:
            Probe(
                OffsetFetchRequest(
                    groupID: group,
                    topics: [offsets],
                    groups: [.init(groupID: group, topics: [offsets])]
                ),
                OffsetFetchResponse.self,
                needs: [(.describe, .group(group)), (.describe, .topic(topic))]
            )
        case .findCoordinator:
            Probe(
                FindCoordinatorRequest(key: group, coordinatorKeys: [group]),
                FindCoordinatorResponse.self,
                needs: [(.describe, .group(group))]
            )
        case .joinGroup:
            Probe(
                JoinGroupRequest(groupID: group),
                JoinGroupResponse.self,
                needs: [(.read, .group(group))]
            )
        case .heartbeat:
            Probe(
                HeartbeatRequest(groupID: group),
                HeartbeatResponse.self,
                needs: [(.read, .group(group))]
            )
        case .leaveGroup:
            Probe(
                LeaveGroupRequest(groupID: group),
                LeaveGroupResponse.self,
                needs: [(.read, .group(group))]
            )
        case .syncGroup:
            Probe(
                SyncGroupRequest(groupID: group),
                SyncGroupResponse.self,
                needs: [(.read, .group(group))]
            )
        case .describeGroups:
            Probe(
                DescribeGroupsRequest(groups: [group]),
                DescribeGroupsResponse.self,
                needs: [(.describe, .group(group))]
            )
        case .listGroups:
            Probe(
                ListGroupsRequest(),
                ListGroupsResponse.self,
                needs: [(.describe, .group(group))],
                kind: .list
            )
        case .deleteGroups:
            Probe(
                DeleteGroupsRequest(groups: [group]),
                DeleteGroupsResponse.self,
                needs: [(.delete, .group(group))]
            )
        case .offsetDelete:
            Probe(
                OffsetDeleteRequest(
                    groupID: group,
                    topics: [.init(name: topic, partitions: [.init(index: 0)])]
                ),
                OffsetDeleteResponse.self,
                needs: [(.delete, .group(group)), (.read, .topic(topic))]
            )
        case .consumerGroupHeartbeat:
            Probe(
                ConsumerGroupHeartbeatRequest(
                    groupID: group,
                    memberID: "m",
                    memberEpoch: 5,
                    subscribedTopicNames: [topic]
                ),
                ConsumerGroupHeartbeatResponse.self,
                needs: [(.read, .group(group)), (.describe, .topic(topic))]
            )
        case .consumerGroupDescribe:
            Probe(
                ConsumerGroupDescribeRequest(groupIDs: [group]),
                ConsumerGroupDescribeResponse.self,
                needs: [(.describe, .group(group))]
            )
        case .initProducerID:
            Probe(
                producer.initProducer,
                InitProducerIDResponse.self,
                needs: [(.write, .transactionalID(id))]
            )
        case .addPartitionsToTxn:
            Probe(
                addPartitions,
                AddPartitionsToTxnResponse.self,
                needs: [(.write, .transactionalID(id)), (.write, .topic(topic))]
            )
        case .addOffsetsToTxn:
            Probe(
                producer.add(group: group),
                AddOffsetsToTxnResponse.self,
                needs: [(.write, .transactionalID(id)), (.read, .group(group))]
            )
        case .endTxn:
            Probe(producer.end(false), EndTxnResponse.self, needs: [(.write, .transactionalID(id))])
        case .txnOffsetCommit:
            Probe(
                producer.commitOffset(9, of: topic.text, for: group),
                TxnOffsetCommitResponse.self,
                needs: [
                    (.write, .transactionalID(id)), (.read, .topic(topic)), (.read, .group(group)),
                ]
            )
        case .writeTxnMarkers:
            Probe(
                WriteTxnMarkersRequest(markers: [
                    .init(
                        producerID: producer.producer,
                        topics: [.init(name: topic, partitions: [0])]
                    )
                ]),
                WriteTxnMarkersResponse.self,
                needs: [(.alter, .cluster)]
            )
        case .describeProducers:
            Probe(
                DescribeProducersRequest(topics: [.init(name: topic, partitions: [0])]),
                DescribeProducersResponse.self,
                needs: [(.read, .topic(topic))]
            )
        case .describeTransactions:
            Probe(
                DescribeTransactionsRequest(transactionalIDs: [id]),
                DescribeTransactionsResponse.self,
                needs: [(.describe, .transactionalID(id))]
            )
        case .listTransactions:
            Probe(
                ListTransactionsRequest(),
                ListTransactionsResponse.self,
                needs: [(.describe, .transactionalID(id))],
                kind: .list
            )
        case .offsetForLeaderEpoch:
            Probe(
                OffsetForLeaderEpochRequest(topics: [
                    .init(name: topic, partitions: [.init(index: 0)])
                ]),
                OffsetForLeaderEpochResponse.self,
                needs: [(.describe, .topic(topic))]
            )
        case .deleteRecords:
            Probe(
                DeleteRecordsRequest(topics: [
                    .init(name: topic, partitions: [.init(index: 0, offset: 1)])
                ]),
                DeleteRecordsResponse.self,
                needs: [(.delete, .topic(topic))]
            )
        case .createTopics:
            Probe(
                CreateTopicsRequest(
                    topics: [.init(name: topic, numPartitions: 1, replicationFactor: 1)],
                    validateOnly: true
                ),
                CreateTopicsResponse.self,
                needs: [(.create, .topic(topic))]
            )
        case .deleteTopics:
            Probe(
                DeleteTopicsRequest(topics: [.init(topicID: topicID)], topicNames: [topic]),
                DeleteTopicsResponse.self,
                needs: [(.delete, .topic(topic))]
            )
        case .createPartitions:
            Probe(
                CreatePartitionsRequest(topics: [.init(name: topic, count: 2, assignments: nil)]),
                CreatePartitionsResponse.self,
                needs: [(.alter, .topic(topic))]
            )
        case .describeTopicPartitions:
            Probe(
                DescribeTopicPartitionsRequest(topics: [.init(name: topic)]),
                DescribeTopicPartitionsResponse.self,
                needs: [(.describe, .topic(topic))]
            )
        case .describeConfigs:
            Probe(
                DescribeConfigsRequest(resources: [.init(resourceType: 2, resourceName: topic.text)]
                ),
                DescribeConfigsResponse.self,
                needs: [(.describeConfigs, .topic(topic))]
            )
        case .alterConfigs:
            Probe(
                AlterConfigsRequest(resources: [
                    .init(
                        resourceType: 2,
                        resourceName: topic.text,
                        configs: [.init(name: "retention.ms", value: "1")]
                    )
                ]),
                AlterConfigsResponse.self,
                needs: [(.alterConfigs, .topic(topic))]
            )
        case .incrementalAlterConfigs:
            Probe(
                IncrementalAlterConfigsRequest(resources: [
                    .init(
                        resourceType: 2,
                        resourceName: topic.text,
                        configs: [.init(name: "retention.ms", value: "1")]
                    )
                ]),
                IncrementalAlterConfigsResponse.self,
                needs: [(.alterConfigs, .topic(topic))]
            )
        case .listConfigResources:
            Probe(
                ListConfigResourcesRequest(),
                ListConfigResourcesResponse.self,
                needs: [(.describeConfigs, .cluster)]
            )
        case .describeLogDirs:
            Probe(
                DescribeLogDirsRequest(topics: nil),
                DescribeLogDirsResponse.self,
                needs: [(.describe, .cluster)]
            )
        case .describeCluster:
            Probe(DescribeClusterRequest(), DescribeClusterResponse.self, needs: [])
        case .describeQuorum:
            Probe(
                DescribeQuorumRequest(),
                DescribeQuorumResponse.self,
                needs: [(.describe, .cluster)],
                kind: .nodes
            )
        case .electLeaders:
            Probe(
                ElectLeadersRequest(topicPartitions: [.init(name: topic, partitions: [0])]),
                ElectLeadersResponse.self,
                needs: [(.alter, .cluster)],
                kind: .nodes
            )
        case .alterPartitionReassignments:
            Probe(
                AlterPartitionReassignmentsRequest(),
                AlterPartitionReassignmentsResponse.self,
                needs: [(.alter, .cluster)],
                kind: .nodes
            )
        case .listPartitionReassignments:
            Probe(
                ListPartitionReassignmentsRequest(),
                ListPartitionReassignmentsResponse.self,
                needs: [(.describe, .cluster)]
            )
        case .describeUserSCRAMCredentials:
            Probe(
                DescribeUserSCRAMCredentialsRequest(),
                DescribeUserSCRAMCredentialsResponse.self,
                needs: [(.describe, .cluster)]
            )
        case .alterUserSCRAMCredentials:
            Probe(
                AlterUserSCRAMCredentialsRequest(deletions: [.init(name: "ann", mechanism: 1)]),
                AlterUserSCRAMCredentialsResponse.self,
                needs: [(.alter, .cluster)]
            )
        case .describeACLs:
            Probe(
                DescribeACLsRequest(
                    resourceType: 1,
                    resourceName: nil,
                    patternType: 1,
                    principal: nil,
                    host: nil,
                    operation: 1,
                    permissionType: 1
                ),
                DescribeACLsResponse.self,
                needs: [(.describe, .cluster)]
            )
        case .createACLs:
            Probe(
                CreateACLsRequest(creations: [
                    .init(
                        resourceType: 2,
                        resourceName: "other",
                        principal: "User:x",
                        host: "*",
                        operation: 3,
                        permissionType: 3
                    )
                ]),
                CreateACLsResponse.self,
                needs: [(.alter, .cluster)]
            )
        case .deleteACLs:
            Probe(
                DeleteACLsRequest(filters: [
                    .init(
                        resourceType: 1,
                        resourceName: nil,
                        patternType: 1,
                        principal: "User:ann",
                        host: nil,
                        operation: 1,
                        permissionType: 1
                    )
                ]),
                DeleteACLsResponse.self,
                needs: [(.alter, .cluster)]
            )
        case .describeClientQuotas:
            Probe(
                DescribeClientQuotasRequest(),
                DescribeClientQuotasResponse.self,
                needs: [(.describeConfigs, .cluster)]
            )
        case .alterClientQuotas:
            Probe(
                AlterClientQuotasRequest(entries: [
                    .init(
                        entity: [.init(entityType: "user", entityName: "ann")],
                        operations: [.init(key: "request_rate", value: 5)]
                    )
                ]),
                AlterClientQuotasResponse.self,
                needs: [(.alterConfigs, .cluster)]
            )
        case .apiVersions:
            Probe(
                APIVersionsRequest(clientSoftwareName: "test", clientSoftwareVersion: "1"),
                APIVersionsResponse.self,
                needs: [],
                kind: .open
            )
        case .saslHandshake:
            Probe(
                SASLHandshakeRequest(mechanism: "SCRAM-SHA-256"),
                SASLHandshakeResponse.self,
                needs: [],
                kind: .open
            )
        case .saslAuthenticate:
            Probe(SASLAuthenticateRequest(), SASLAuthenticateResponse.self, needs: [], kind: .open)
        }
    }
}

extension KafkaMessage {
    /// The error codes at every level of a response, without `none`.
    var errorCodes: [KafkaErrorCode] { Self.errorCodes(in: self) }

    var isDenial: Bool {
        let denials: [KafkaErrorCode] = [
            .topicAuthorizationFailed, .groupAuthorizationFailed, .clusterAuthorizationFailed,
            .transactionalIDAuthorizationFailed,
        ]
        return errorCodes.contains(where: denials.contains)
    }

    private static func errorCodes(in value: Any) -> [KafkaErrorCode] {
        if let code = value as? KafkaErrorCode { return code == .none ? [] : [code] }
        if value is ByteSlice { return [] }
        return Mirror(reflecting: value).children.flatMap { errorCodes(in: $0.value) }
    }
}
