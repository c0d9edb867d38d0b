public import MartletKafkaWire

/// The API versions that a broker supports.
public struct BrokerVersions: Sendable {
    /// By API key.
    private(set) var ranges: [Int16: ClosedRange<Int16>] = [:]

    public init(_ response: APIVersionsResponse = APIVersionsResponse()) {
        for api in response.apiKeys where api.minVersion <= api.maxVersion {
            ranges[api.apiKey] = api.minVersion...api.maxVersion
        }
    }

    /// The latest version that both sides support; `broker` is for the error message.
    public func latest(
        of api: KafkaAPI,
        atMost limit: Int16?,
        on broker: @autoclosure () -> String
    ) throws(KafkaClientError) -> Int16 {
        let ours = api.oldestVersion...(limit ?? api.preferredVersion)
        guard let theirs = ranges[api.rawValue], theirs.overlaps(ours) else {
            throw .refused(
                .unsupportedVersion,
                "\(broker()) supports no version of \(api.name) that this client does"
            )
        }
        return min(ours.upperBound, theirs.upperBound)
    }
}

extension KafkaAPI {
    /// CreateTopics version 0 has no `validateOnly`, so a dry run would create the topic.
    fileprivate var oldestVersion: Int16 { self == .createTopics ? 1 : versions.lowerBound }

    /// The version that requests are built for; later ones only name topics by ID or batch groups.
    public var preferredVersion: Int16 {
        switch self {
        case .produce, .fetch: 12
        case .offsetCommit, .joinGroup: 9
        case .offsetFetch: 7
        case .findCoordinator: 3
        case .syncGroup, .deleteTopics: 5
        case .heartbeat: 3
        case .leaveGroup: 2
        default: versions.upperBound
        }
    }
}

extension FetchRequest {
    /// Version 13 if each topic has its ID, so that a topic created again under its name cannot answer.
    ///
    /// The topics need their names too, for a broker without that version.
    public var versionLimit: Int16? { topics.allSatisfy { $0.topicID != .zero } ? 13 : nil }
}
