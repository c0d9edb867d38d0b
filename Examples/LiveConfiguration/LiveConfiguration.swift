import ExampleSupport
import Logging
import MartletClient
import ServiceLifecycle
import Synchronization

struct Settings: Codable, Equatable {
    var greeting = "hello"
    var requestsPerSecond = 100
}

/// Keeps a service's settings up to date with a key, and keeps the last good ones if the key is invalid.
///
/// Usage: `swift run LiveConfiguration`, and then in another terminal:
///
///     martlet kv put config/shop '{"greeting": "moin", "requestsPerSecond": 5}'
@main
final class LiveConfiguration: Service {
    private let client: CoordinationClient
    private let logger: Logger
    private let settings = Mutex(Settings())

    /// What request handlers read: it never waits for the network, and survives an outage of the cluster.
    var current: Settings { settings.withLock { $0 } }

    init(client: CoordinationClient, logger: Logger) {
        self.client = client
        self.logger = logger
    }

    static func main() async throws {
        let logger = Logger(label: "config")
        let client = try CoordinationClient(configuration: .fromEnvironment(.coordination))
        try await ServiceGroup(
            services: [client, LiveConfiguration(client: client, logger: logger)],
            gracefulShutdownSignals: [.sigint, .sigterm],
            logger: logger
        ).run()
    }

    func run() async throws {
        do {
            try await cancelWhenGracefulShutdown { try await self.follow() }
        } catch is CancellationError {
            logger.info("stopped")
        }
    }

    /// The sequence starts with the current value, and resumes by itself on another node.
    private func follow() async throws {
        for try await event in client.observe(Key<Settings>("config/shop")) {
            do {
                let new = try event.value ?? Settings()
                settings.withLock { $0 = new }
                logger.info("using \(current)", metadata: ["revision": "\(event.revision)"])
            } catch {
                logger.error("keeping \(current)", metadata: ["reason": "\(error)"])
            }
        }
    }
}
