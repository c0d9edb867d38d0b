internal import MartletKafkaWire

/// Serves ApiVersions.
struct VersionsHandler: RequestHandler {
    unowned let context: HandlerContext

    func apiVersions(_ request: APIVersionsRequest, _ call: Call) {
        let response = APIVersionsResponse(
            apiKeys: Self.versions,
            supportedFeatures: Self.features.map {
                APIVersionsResponse.SupportedFeature(
                    name: $0.name,
                    minVersion: $0.level,
                    maxVersion: $0.level
                )
            },
            finalizedFeaturesEpoch: 0,
            finalizedFeatures: Self.features.map {
                APIVersionsResponse.FinalizedFeature(
                    name: $0.name,
                    maxVersionLevel: $0.level,
                    minVersionLevel: $0.level
                )
            }
        )
        reply(response, to: call)
    }

    /// Responds to a request in an unsupported version with the supported ones (KIP-511).
    func rejectVersion(_ call: Call) {
        let response = APIVersionsResponse(errorCode: .unsupportedVersion, apiKeys: Self.versions)
        reply(response, to: call)
    }

    /// The features by which clients choose among protocols.
    ///
    /// With `transaction.version` 2 a producer's epoch rises with each transaction, and partitions join
    /// one by being written to (KIP-890). `group.version` 1 is the consumer protocol (KIP-848), and
    /// `share.version` 1 is share groups (KIP-932). `metadata.version` 25 is Kafka 4.0; tools such as
    /// Kafbat UI read it to decide whether there are ACLs and quotas.
    private static let features: [(name: String, level: Int16)] = [
        ("transaction.version", 2), ("group.version", 1), ("share.version", 1),
        ("metadata.version", 25),
    ]

    /// The advertised APIs, each of which ``RequestDispatcher`` must route.
    ///
    /// As in Kafka 4, Produce is advertised from version 0 because old clients look for it, although none
    /// sends it (KAFKA-18659).
    private static let served: [KafkaAPI] = [
        .produce, .fetch, .listOffsets, .metadata, .findCoordinator, .apiVersions, .createTopics,
        .deleteTopics, .deleteRecords, .initProducerID, .offsetForLeaderEpoch, .describeConfigs,
        .alterConfigs, .createPartitions, .incrementalAlterConfigs, .describeCluster, .joinGroup,
        .syncGroup, .heartbeat, .leaveGroup, .offsetCommit, .offsetFetch, .describeGroups,
        .listGroups, .deleteGroups, .offsetDelete, .addPartitionsToTxn, .addOffsetsToTxn, .endTxn,
        .txnOffsetCommit, .writeTxnMarkers, .describeProducers, .describeTransactions,
        .listTransactions, .saslHandshake, .saslAuthenticate, .describeUserSCRAMCredentials,
        .alterUserSCRAMCredentials, .alterPartitionReassignments, .listPartitionReassignments,
        .electLeaders, .describeQuorum,
        .consumerGroupHeartbeat, .consumerGroupDescribe, .describeTopicPartitions, .describeLogDirs,
        .listConfigResources, .describeACLs, .createACLs, .deleteACLs, .describeClientQuotas,
        .alterClientQuotas, .shareGroupHeartbeat, .shareGroupDescribe, .shareFetch,
        .shareAcknowledge, .describeShareGroupOffsets, .alterShareGroupOffsets,
        .deleteShareGroupOffsets,
    ]

    private static let versions: [APIVersionsResponse.APIVersion] = served.map { api in
        APIVersionsResponse.APIVersion(
            apiKey: api.rawValue,
            minVersion: api.advertisedVersions.lowerBound,
            maxVersion: api.advertisedVersions.upperBound
        )
    }
}
