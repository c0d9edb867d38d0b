internal import MartletClient
public import MartletClientCore
internal import Synchronization

/// The cluster that a workload runs on.
public struct WorkloadTarget: Sendable {
    public struct Etcd: Sendable {
        var endpoints: [Endpoint]
        var keyspace: String?
        var access: ClientAccess

        /// How many of the first endpoints the connections start on.
        private(set) var preferredCount: Int

        public init(_ endpoints: [Endpoint], keyspace: String?, _ access: ClientAccess) {
            self.endpoints = endpoints
            self.keyspace = keyspace
            self.access = access
            preferredCount = endpoints.count
        }

        /// Creates a client; those with consecutive numbers start at consecutive endpoints.
        func makeClient(number: Int) -> CoordinationClient {
            CoordinationClient(
                endpoints: endpoints,
                first: number % preferredCount,
                keyspace: keyspace,
                access: access
            )
        }

        /// Moves the endpoints that are down to the end, so that the others share the load evenly.
        func preferringReachable() async -> Etcd {
            let anonymous = ClientAccess(timeoutSeconds: access.timeoutSeconds, tls: access.tls)
            var reachable: [Endpoint] = []
            for endpoint in endpoints {
                guard let client = try? await EtcdClient.connect(to: [endpoint], anonymous) else {
                    continue
                }
                reachable.append(endpoint)
                await client.close()
            }
            var ordered = self
            ordered.endpoints = reachable + endpoints.filter { !reachable.contains($0) }
            ordered.preferredCount = max(1, reachable.count)
            return ordered
        }
    }

    public struct Kafka: Sendable {
        var endpoints: [Endpoint]
        var access: ClientAccess

        public init(_ endpoints: [Endpoint], _ access: ClientAccess) {
            self.endpoints = endpoints
            self.access = access
        }

        /// Starts the endpoints at the first one that responds, so that not every client waits for a stalled one.
        func preferringReachable() async -> Kafka {
            for (index, endpoint) in endpoints.enumerated() {
                do {
                    try await KafkaClient.withConnection(to: [endpoint], access) { _ in }
                } catch {
                    if case KafkaClientError.connectionFailed = error { continue }
                }
                return Kafka(Array(endpoints[index...] + endpoints[..<index]), access)
            }
            return self
        }
    }

    /// Required if the workload uses keys.
    public var etcd: Etcd?

    /// Required if the workload has topics.
    public var kafka: Kafka?

    public init() {}
}

/// Ends a run early, from any thread.
public final class StopFlag: Sendable {
    private let flag = Atomic(false)

    public init() {}

    public var isSet: Bool { flag.load(ordering: .relaxed) }

    public func set() { flag.store(true, ordering: .relaxed) }
}
