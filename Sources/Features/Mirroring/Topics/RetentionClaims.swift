internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel

/// Takes the retention of copies over from the target, where the mirror may delete records.
struct RetentionClaims {
    private struct Claim: Equatable {
        let copy: String
        let trims: Bool
    }

    /// While this hidden setting equals `import.source`, a Martlet target applies no retention.
    private static let setting = "import.trimmed.by"

    /// Delete among a topic's authorized operations (KIP-430), which are negative if unknown.
    private static let deleteBit: Int32 = 1 << 6

    private var denied: Set<String> = []
    private var claims: [String: Claim] = [:]

    func mayTrim(_ topic: String) -> Bool { !denied.contains(topic) }

    mutating func readPermissions(on target: any KafkaCluster) async throws {
        let response: MetadataResponse = try await target.call(
            MetadataRequest(topics: nil, includeTopicAuthorizedOperations: true)
        )
        let topics = response.topics.filter {
            $0.topicAuthorizedOperations >= 0 && $0.topicAuthorizedOperations & Self.deleteBit == 0
        }
        denied = Set(topics.compactMap { $0.name?.text })
    }

    /// Tells the target which side trims `copy`, unless it knows.
    mutating func claim(
        _ copy: TopicDescription,
        on target: any KafkaCluster,
        _ monitor: MirrorMonitor
    ) async throws {
        let claim = Claim(copy: copy.identity, trims: mayTrim(copy.name))
        guard claims[copy.name] != claim else { return }
        if !claim.trims, copy.isTrimmed {
            monitor.warn(
                MirrorMonitor.Subject(.topic, copy.name),
                "the login lacks Delete on the target, which may expire records that the source still has"
            )
        }
        if let source = copy.importSource {
            try await target.settings.setTopic(
                copy.name,
                [(Self.setting, claim.trims ? source : "target")]
            )
        }
        claims[copy.name] = claim
    }

    mutating func retain(_ topics: Set<String>) {
        claims = claims.filter { topics.contains($0.key) }
    }
}
