import MartletController
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletKafkaFront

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

    let api: KafkaAPI
    let needs: [(ACLOperation, ACLResource)]
    let kind: Kind

    /// Sends the request in a version; the response is nil if the connection closed instead.
    var send: (Client, Int16) throws -> (any KafkaMessage)?
    var sendTyped: (TypedClient, Int16) -> (any KafkaMessage)?

    init<Response: KafkaMessage>(
        _ request: some KafkaMessage,
        _ response: Response.Type,
        needs: [(ACLOperation, ACLResource)],
        kind: Kind = .resource
    ) {
        api = Response.api
        self.needs = needs
        self.kind = kind
        send = { client, version in
            try client.send(request, version: version)
            client.runWorkers()
            return try client.answerAfterElections(version: version) as Response?
        }
        sendTyped = { client, version in
            let outcome = client.send(request, for: response, version: version)
            client.broker.workers.runAll()
            for _ in 0..<10 where outcome.response == nil { client.broker.passTick() }
            return outcome.response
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

    /// Fails for an API without a probe.
    func probe(_ api: KafkaAPI) throws -> Probe {
        let families = [
            records, membership, groups, transactions, topics, configs, cluster, logins, acls,
            quotas, shareGroups,
        ]
        return try #require(families.joined().first { $0.api == api })
    }

    private var records: [Probe] {
        [
            Probe(
                produce,
                ProduceResponse.self,
                needs: [(.write, .topic(topic)), (.write, .transactionalID(id))]
            ),
            Probe(
                FetchRequest(allOf: topic, id: topicID),
                FetchResponse.self,
                needs: [(.read, .topic(topic))]
            ),
            Probe(
                ListOffsetsRequest(topics: [
                    .init(name: topic, partitions: [.init(index: 0, timestamp: -1)])
                ]),
                ListOffsetsResponse.self,
                needs: [(.describe, .topic(topic))]
            ),
            Probe(
                OffsetForLeaderEpochRequest(topics: [
                    .init(name: topic, partitions: [.init(index: 0)])
                ]),
                OffsetForLeaderEpochResponse.self,
                needs: [(.describe, .topic(topic))]
            ),
            Probe(
                DeleteRecordsRequest(topics: [
                    .init(name: topic, partitions: [.init(index: 0, offset: 1)])
                ]),
                DeleteRecordsResponse.self,
                needs: [(.delete, .topic(topic))]
            ),
            Probe(
                DescribeProducersRequest(topics: [.init(name: topic, partitions: [0])]),
                DescribeProducersResponse.self,
                needs: [(.read, .topic(topic))]
            ),
        ]
    }

    private var membership: [Probe] {
        [
            Probe(
                FindCoordinatorRequest(key: group, coordinatorKeys: [group]),
                FindCoordinatorResponse.self,
                needs: [(.describe, .group(group))]
            ),
            Probe(
                JoinGroupRequest(groupID: group),
                JoinGroupResponse.self,
                needs: [(.read, .group(group))]
            ),
            Probe(
                HeartbeatRequest(groupID: group),
                HeartbeatResponse.self,
                needs: [(.read, .group(group))]
            ),
            Probe(
                LeaveGroupRequest(groupID: group),
                LeaveGroupResponse.self,
                needs: [(.read, .group(group))]
            ),
            Probe(
                SyncGroupRequest(groupID: group),
                SyncGroupResponse.self,
                needs: [(.read, .group(group))]
            ),
            Probe(
                ConsumerGroupHeartbeatRequest(
                    groupID: group,
                    memberID: "m",
                    memberEpoch: 5,
                    subscribedTopicNames: [topic]
                ),
                ConsumerGroupHeartbeatResponse.self,
                needs: [(.read, .group(group)), (.describe, .topic(topic))]
            ),
        ]
    }

    private var groups: [Probe] {
        [
            Probe(
                OffsetCommitRequest(9, of: topic, id: topicID, for: group),
                OffsetCommitResponse.self,
                needs: [(.read, .group(group)), (.read, .topic(topic))]
            ),
            Probe(
                OffsetFetchRequest(
                    groupID: group,
                    topics: [offsets],
                    groups: [.init(groupID: group, topics: [offsets])]
                ),
                OffsetFetchResponse.self,
                needs: [(.describe, .group(group)), (.describe, .topic(topic))]
            ),
            Probe(
                OffsetDeleteRequest(
                    groupID: group,
                    topics: [.init(name: topic, partitions: [.init(index: 0)])]
                ),
                OffsetDeleteResponse.self,
                needs: [(.delete, .group(group)), (.read, .topic(topic))]
            ),
            Probe(
                DescribeGroupsRequest(groups: [group]),
                DescribeGroupsResponse.self,
                needs: [(.describe, .group(group))]
            ),
            Probe(
                ConsumerGroupDescribeRequest(groupIDs: [group]),
                ConsumerGroupDescribeResponse.self,
                needs: [(.describe, .group(group))]
            ),
            Probe(
                ListGroupsRequest(),
                ListGroupsResponse.self,
                needs: [(.describe, .group(group))],
                kind: .list
            ),
            Probe(
                DeleteGroupsRequest(groups: [group]),
                DeleteGroupsResponse.self,
                needs: [(.delete, .group(group))]
            ),
        ]
    }

    private var transactions: [Probe] {
        [
            Probe(
                producer.initProducer,
                InitProducerIDResponse.self,
                needs: [(.write, .transactionalID(id))]
            ),
            Probe(
                addPartitions,
                AddPartitionsToTxnResponse.self,
                needs: [(.write, .transactionalID(id)), (.write, .topic(topic))]
            ),
            Probe(
                producer.add(group: group),
                AddOffsetsToTxnResponse.self,
                needs: [(.write, .transactionalID(id)), (.read, .group(group))]
            ),
            Probe(
                producer.end(false),
                EndTxnResponse.self,
                needs: [(.write, .transactionalID(id))]
            ),
            Probe(
                producer.commitOffset(9, of: topic.text, for: group),
                TxnOffsetCommitResponse.self,
                needs: [
                    (.write, .transactionalID(id)), (.read, .topic(topic)), (.read, .group(group)),
                ]
            ),
            Probe(
                WriteTxnMarkersRequest(markers: [
                    .init(
                        producerID: producer.producer,
                        topics: [.init(name: topic, partitions: [0])]
                    )
                ]),
                WriteTxnMarkersResponse.self,
                needs: [(.alter, .cluster)]
            ),
            Probe(
                DescribeTransactionsRequest(transactionalIDs: [id]),
                DescribeTransactionsResponse.self,
                needs: [(.describe, .transactionalID(id))]
            ),
            Probe(
                ListTransactionsRequest(),
                ListTransactionsResponse.self,
                needs: [(.describe, .transactionalID(id))],
                kind: .list
            ),
        ]
    }

    private var topics: [Probe] {
        [
            Probe(
                MetadataRequest(topics: [.init(name: topic)], allowAutoTopicCreation: false),
                MetadataResponse.self,
                needs: [(.describe, .topic(topic))]
            ),
            Probe(
                CreateTopicsRequest(
                    topics: [.init(name: topic, numPartitions: 1, replicationFactor: 1)],
                    validateOnly: true
                ),
                CreateTopicsResponse.self,
                needs: [(.create, .topic(topic))]
            ),
            Probe(
                DeleteTopicsRequest(topics: [.init(topicID: topicID)], topicNames: [topic]),
                DeleteTopicsResponse.self,
                needs: [(.delete, .topic(topic))]
            ),
            Probe(
                CreatePartitionsRequest(topics: [.init(name: topic, count: 2, assignments: nil)]),
                CreatePartitionsResponse.self,
                needs: [(.alter, .topic(topic))]
            ),
            Probe(
                DescribeTopicPartitionsRequest(topics: [.init(name: topic)]),
                DescribeTopicPartitionsResponse.self,
                needs: [(.describe, .topic(topic))]
            ),
        ]
    }

    private var configs: [Probe] {
        [
            Probe(
                DescribeConfigsRequest(resources: [.init(resourceType: 2, resourceName: topic.text)]
                ),
                DescribeConfigsResponse.self,
                needs: [(.describeConfigs, .topic(topic))]
            ),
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
            ),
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
            ),
            Probe(
                ListConfigResourcesRequest(),
                ListConfigResourcesResponse.self,
                needs: [(.describeConfigs, .cluster)]
            ),
        ]
    }

    private var cluster: [Probe] {
        [
            Probe(
                DescribeLogDirsRequest(topics: nil),
                DescribeLogDirsResponse.self,
                needs: [(.describe, .cluster)]
            ),
            Probe(DescribeClusterRequest(), DescribeClusterResponse.self, needs: []),
            Probe(
                DescribeQuorumRequest(),
                DescribeQuorumResponse.self,
                needs: [(.describe, .cluster)],
                kind: .nodes
            ),
            Probe(
                ElectLeadersRequest(topicPartitions: [.init(name: topic, partitions: [0])]),
                ElectLeadersResponse.self,
                needs: [(.alter, .cluster)],
                kind: .nodes
            ),
            Probe(
                AlterPartitionReassignmentsRequest(),
                AlterPartitionReassignmentsResponse.self,
                needs: [(.alter, .cluster)],
                kind: .nodes
            ),
            Probe(
                ListPartitionReassignmentsRequest(),
                ListPartitionReassignmentsResponse.self,
                needs: [(.describe, .cluster)]
            ),
        ]
    }

    private var logins: [Probe] {
        [
            Probe(
                DescribeUserSCRAMCredentialsRequest(),
                DescribeUserSCRAMCredentialsResponse.self,
                needs: [(.describe, .cluster)]
            ),
            Probe(
                AlterUserSCRAMCredentialsRequest(deletions: [.init(name: "ann", mechanism: 1)]),
                AlterUserSCRAMCredentialsResponse.self,
                needs: [(.alter, .cluster)]
            ),
            Probe(
                APIVersionsRequest(clientSoftwareName: "test", clientSoftwareVersion: "1"),
                APIVersionsResponse.self,
                needs: [],
                kind: .open
            ),
            Probe(
                SASLHandshakeRequest(mechanism: "SCRAM-SHA-256"),
                SASLHandshakeResponse.self,
                needs: [],
                kind: .open
            ),
            Probe(SASLAuthenticateRequest(), SASLAuthenticateResponse.self, needs: [], kind: .open),
        ]
    }

    private var acls: [Probe] {
        [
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
            ),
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
            ),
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
            ),
        ]
    }

    private var quotas: [Probe] {
        [
            Probe(
                DescribeClientQuotasRequest(),
                DescribeClientQuotasResponse.self,
                needs: [(.describeConfigs, .cluster)]
            ),
            Probe(
                AlterClientQuotasRequest(entries: [
                    .init(
                        entity: [.init(entityType: "user", entityName: "ann")],
                        operations: [.init(key: "request_rate", valueBits: Int64(5.0.bitPattern))]
                    )
                ]),
                AlterClientQuotasResponse.self,
                needs: [(.alterConfigs, .cluster)]
            ),
        ]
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
