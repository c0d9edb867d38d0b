import MartletAdminClient
package import MartletClientCore
import MartletHost
import MartletKafkaWire

extension Connection {
    /// Limits how long a node that does not respond delays a deletion.
    private static let versionTimeoutSecondsMax: Int = 5

    /// Throws if an `OutdatedNode` may receive this connection's etcd or Kafka requests.
    ///
    /// Nodes tell their version without a login; one that is down is skipped.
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
        let old: OutdatedNode? = await withTaskGroup(of: NodeDirectory?.self) { group in
            for endpoint in Set(endpoints) {
                group.addTask { try? await probe.directory(at: endpoint) }
            }
            var found: OutdatedNode?
            for await case let node? in group {
                found = OutdatedNode(name: node.name, version: node.version) ?? found
            }
            return found
        }
        guard let old else { return }
        throw CommandFailure(failure: old.failure, cause: OutdatedNode.cause, fix: OutdatedNode.fix)
    }
}
