import HTTPTypes
import Hummingbird
import Logging
import MartletHost
import Synchronization

/// Serves the operator's probes and metrics.
struct ProbeServer {
    private let manager: Manager
    private let environment: Environment

    init(_ manager: Manager, _ environment: Environment) {
        self.manager = manager
        self.environment = environment
    }

    func run(host: String, port: Int) async throws {
        let router = Router()
        router.get("livez") { _, _ in "ok\n" }
        router.get("readyz") { [manager] _, _ -> HTTPResponse.Status in
            manager.isSynced ? .ok : .serviceUnavailable
        }
        router.get("metrics") { [metrics = environment.metrics] _, _ in metrics.text }
        let hosts = ListenAddresses(host: host).hosts
        // Hummingbird traps if it is cancelled while it accepts a connection, so the server runs until
        // the process exits, and cancellation ends only this wait for its failure.
        let (failures, continuation) = AsyncStream.makeStream(of: (any Error).self)
        for host in hosts {
            let application = Application(
                router: router,
                configuration: .init(address: .hostname(host, port: port)),
                logger: environment.logger
            )
            Task {
                do {
                    try await application.run()
                    continuation.finish()
                } catch {
                    continuation.yield(error)
                }
            }
        }
        var serverCount = hosts.count
        for await error in failures {
            serverCount -= 1
            guard serverCount > 0, ListenAddresses.isAbsent(error) else { throw error }
        }
    }
}

final class OperatorMetrics: Sendable {
    private let isLeader = Atomic(false)

    /// By the text of their labels.
    private let reconciliations = Mutex<[String: Int]>([:])

    /// A leader exits when it loses its lease, so this is never undone.
    func becomeLeader() { isLeader.store(true, ordering: .relaxed) }

    func count(kind: String, hasFailed: Bool) {
        let labels = "kind=\"\(kind)\",result=\"\(hasFailed ? "error" : "success")\""
        reconciliations.withLock { $0[labels, default: 0] += 1 }
    }

    /// In the Prometheus text format.
    var text: String {
        let counts = reconciliations.withLock { counts in
            counts.map { "martlet_operator_reconciliations_total{\($0.key)} \($0.value)\n" }
        }
        return """
            # HELP martlet_operator_leader Whether this process holds the lease.
            # TYPE martlet_operator_leader gauge
            martlet_operator_leader \(isLeader.load(ordering: .relaxed) ? 1 : 0)
            # HELP martlet_operator_reconciliations_total Reconciliations of single objects.
            # TYPE martlet_operator_reconciliations_total counter
            \(counts.sorted().joined())
            """
    }
}
