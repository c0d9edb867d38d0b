internal import KafkaWire

// Which requests are served, and in which versions.
extension KafkaFront {
    func replyVersions(_ request: APIVersionsRequest, to call: Call) {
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

    /// In version 0, which every client reads (KIP-511).
    func replyUnsupportedVersion(to call: Call) {
        let response = APIVersionsResponse(errorCode: .unsupportedVersion, apiKeys: Self.versions)
        reply(response, to: call, version: 0)
    }

    /// What all brokers can do, by which clients choose among protocols.
    ///
    /// With `transaction.version` 2 a producer's epoch rises with each transaction, and partitions join
    /// one by being written to (KIP-890). `group.version` 1 is the consumer protocol (KIP-848).
    private static let features: [(name: String, level: Int16)] = [
        ("transaction.version", 2), ("group.version", 1),
    ]

    private static let versions: [APIVersionsResponse.APIVersion] = served.map { api in
        APIVersionsResponse.APIVersion(
            apiKey: api.rawValue,
            minVersion: api.advertisedVersions.lowerBound,
            maxVersion: api.advertisedVersions.upperBound
        )
    }
}
