import ArgumentParser
import Dispatch
import FoundationEssentials
import Glibc
import Logging
import MartletHost

@main
enum OperatorProgram {
    /// It is synchronous, because the test executable cannot link a second module with an async `main`.
    static func main() {
        Task {
            await Operator.main(nil)
            exit(0)
        }
        dispatchMain()
    }
}

struct Operator: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "martlet-operator",
        abstract: "Run Martlet clusters on Kubernetes, and manage their tenants and resources.",
        discussion: "Several copies may run: one is elected, and the others stand by."
    )

    @Option(help: "A kubeconfig file. (default: KUBECONFIG, or the Pod's service account)")
    var kubeconfig: String?

    @Option(help: "The kubeconfig's context. (default: its current context)")
    var context: String?

    @Option(help: "A namespace to manage. Repeatable. (default: all)")
    var namespace: [String] = []

    @Option(
        help:
            "The operator's RoleBinding in each --namespace, which must outlast the resources there."
    )
    var roleBinding: String?

    @Option(help: "Kubernetes's DNS domain.")
    var clusterDomain = "cluster.local"

    @Flag(help: "Leave the user and group IDs of the nodes' Pods to OpenShift.")
    var openshift = false

    @Option(help: "The name of the Lease, in the operator's own namespace.")
    var leaseName = Marks.manager

    @Option(
        help: ArgumentHelp(
            "How soon a standby takes over from a leader that has failed. (default: 15s)",
            valueName: "duration"
        ),
        transform: { Int64(try Self.seconds($0)) }
    )
    var leaseSeconds: Int64 = 15

    @Option(
        help: ArgumentHelp(
            "How often each resource is compared with its cluster, to undo drift. (default: 120s)",
            valueName: "duration"
        ),
        transform: Self.seconds
    )
    var resyncSeconds = 120

    @Option(help: "The address to serve /livez, /readyz and /metrics on; :: means all addresses.")
    var httpHost = "127.0.0.1"

    @Option(help: "Their port.")
    var httpPort: UInt16 = 8081

    @Option(help: "The lowest level to log: debug, info, warning or error.")
    var logLevel = "info"

    private static func seconds(_ text: String) throws -> Int {
        guard let seconds = Interval.count(of: .seconds, in: text) else {
            throw ValidationError("expected whole seconds, such as 30, 30s or 5m")
        }
        return seconds
    }

    func validate() throws {
        guard (4...3_600).contains(leaseSeconds) else {
            throw ValidationError("--lease-seconds must be from 4 to 3600.")
        }
        guard (1...86_400).contains(resyncSeconds) else {
            throw ValidationError("--resync-seconds must be from 1 to 86400.")
        }
        guard Logger.Level(rawValue: logLevel) != nil else {
            throw ValidationError("--log-level must be debug, info, warning or error.")
        }
        let options = [("kubeconfig", kubeconfig), ("context", context), ("http-host", httpHost)]
        for (name, value) in options + namespace.map({ ("namespace", $0) }) where value == "" {
            throw ValidationError("--\(name) must not be empty.")
        }
    }

    func run() async throws {
        LoggingSystem.bootstrap(StreamLogHandler.standardError(label:))
        var logger = Logger(label: Marks.manager)
        logger.logLevel = Logger.Level(rawValue: logLevel) ?? .info
        let server = try apiServer()
        try await KubernetesClient.with(server, component: Marks.manager) { [logger] client in
            let host = ProcessInfo.processInfo.environment["HOSTNAME"] ?? Marks.manager
            let election = LeaderElection(
                client,
                lease: ObjectKey(server.namespace, leaseName),
                identity: "\(host)_\(UUID().uuidString.lowercased())",
                seconds: leaseSeconds,
                logger: logger
            )
            let environment = Environment(
                client: client,
                domain: clusterDomain,
                isOnOpenShift: openshift,
                resync: .seconds(resyncSeconds),
                logger: logger
            )
            let manager = Manager(environment, namespaces: namespace, roleBinding: roleBinding)
            try await serve(manager, election, environment)
            await election.release()
        }
    }

    /// Returns after a signal; it throws if the lease is lost, so that Kubernetes restarts the process.
    private func serve(
        _ manager: Manager,
        _ election: LeaderElection,
        _ environment: Environment
    ) async throws {
        let hasIPv6 = try TextFile.isReachable("/proc/net/if_inet6")
        let host = httpHost == "::" && !hasIPv6 ? "0.0.0.0" : httpHost
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { await Self.waitForSignal() }
            group.addTask { await manager.watch() }
            group.addTask {
                try await ProbeServer(manager, environment).run(host: host, port: Int(httpPort))
            }
            group.addTask {
                // Decisions such as who manages a topic need complete caches.
                while !manager.isSynced { try await Task.sleep(for: .milliseconds(100)) }
                try await election.run { await manager.reconcile() }
            }
            defer { group.cancelAll() }
            try await group.next()
        }
    }

    /// There is no default file, so the operator never manages a cluster that nobody named.
    private func apiServer() throws -> KubernetesConfiguration {
        let variables = ProcessInfo.processInfo.environment
        guard let path = kubeconfig ?? variables["KUBECONFIG"], !path.isEmpty else {
            return try .inCluster(environment: variables)
        }
        return try .kubeconfig(at: path, context: context)
    }

    private static func waitForSignal() async {
        let (signals, continuation) = AsyncStream.makeStream(of: Void.self)
        let sources = [SIGTERM, SIGINT].map { number in
            signal(number, SIG_IGN)
            let source = DispatchSource.makeSignalSource(signal: number)
            source.setEventHandler { @Sendable in continuation.finish() }
            source.resume()
            return source
        }
        for await _ in signals { break }
        for source in sources { source.cancel() }
    }
}
