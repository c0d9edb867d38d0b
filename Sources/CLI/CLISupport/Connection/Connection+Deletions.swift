package import MartletClientCore
import MartletKafkaWire
import MartletUserInput

extension Connection {
    /// Limits how long a node that does not respond delays a deletion.
    private static let versionTimeoutSecondsMax: Int = 5

    /// Throws if a node that may receive this connection's requests is older than 0.3.0.
    ///
    /// The node that receives a deletion decides what it does, and an older one bypasses the trash and
    /// keeps a user's grants. Nodes tell their version without a login; one that is down is skipped.
    package func requireSafeDeletion() async throws {
        try await requireSafeDeletion(at: addresses + given)
    }

    /// Like `requireSafeDeletion()`, for a client that fails over to any broker.
    package func requireSafeDeletion(through client: KafkaClient) async throws {
        let metadata = try await client.metadata(of: [])
        // Apache Kafka would log the question as an error.
        guard metadata.isFromMartlet else { return }
        let brokers: [Endpoint] = metadata.brokers.map {
            Endpoint(host: $0.host, port: Int($0.port))
        }
        try await requireSafeDeletion(at: addresses + given + brokers)
    }

    private func requireSafeDeletion(at endpoints: [Endpoint]) async throws {
        let seconds: Int = min(settings.timeoutSeconds, Self.versionTimeoutSecondsMax)
        let probe: PortProbe = PortProbe(self, timeoutSeconds: seconds)
        let old: NodeDirectory? = await withTaskGroup(of: NodeDirectory?.self) { group in
            for endpoint in Set(endpoints) {
                group.addTask { try? await probe.directory(at: endpoint) }
            }
            var found: NodeDirectory?
            for await answer in group {
                guard let node = answer else { continue }
                if node.version.hasPrefix("0.1.") || node.version.hasPrefix("0.2.") { found = node }
            }
            return found
        }
        guard let old else { return }
        throw CommandFailure(
            failure: "refusing to delete while node \(old.name) runs \(old.version)",
            cause: "that version may delete permanently, and keeps a deleted user's grants",
            fix: "finish the upgrade first; see docs/operations/upgrade.md"
        )
    }
}
