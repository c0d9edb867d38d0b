import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletGroups
import MartletHost
import MartletNode
import MartletNodeSettings
import MartletWorkloads

#if canImport(Glibc)
import Glibc
#endif

struct Demo: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "demo",
        abstract: "Run a temporary cluster on loopback; its data is deleted on exit."
    )

    @Option(help: "The number of nodes, from 1 to 9.")
    var nodes = 3

    @Option(help: "The first port; each node uses a range of ten.")
    var basePort = 23790

    @Flag(help: "Fill every service with sample data, and keep writing.")
    var load = false

    @Flag(help: "Require a login, which tenants and the audit log need; the password is printed.")
    var secure = false

    @OptionGroup var log: LogOptions

    func run() async throws {
        do {
            let directory = try TemporaryDirectory.make()
            defer { directory.remove() }
            let planned = try Output.usage { () throws(CLIError) -> [NodeConfiguration] in
                try configurations(in: directory.path)
            }
            let password = String(UInt128.random(in: 0...UInt128.max), radix: 36)
            let admin = secure ? ClientAccess.User(name: "root", password: password) : nil
            var loading: Task<Void, Never>?
            defer { loading?.cancel() }
            try await Server.run(load ? planned.map(Self.bounded) : planned, stopsOnHangup: true) {
                running in
                let sample = Self.sampleLoad(for: planned, admin: admin)
                loading = Task { [load, text = banner(running, admin: admin)] in
                    for node in running { await node.waitForNewestLevel() }
                    await sample.secure()
                    guard !Task.isCancelled else { return }
                    print(text)
                    Output.flush()
                    if load { await sample.run() }
                }
            }
        } catch let complaint as CLIError {
            var complaint = complaint
            if complaint.kind == .addressInUse { complaint.fix = otherPorts }
            Output.printError(complaint)
            throw ExitCode.failure
        }
    }

    private func configurations(in directory: String) throws(CLIError) -> [NodeConfiguration] {
        guard (1...9).contains(nodes) else {
            throw CLIError(
                failure: "invalid --nodes \(nodes)",
                cause: "expected a number from 1 to 9",
                fix: "martlet demo --nodes 3"
            )
        }
        guard (1...65_535 - nodes * 10).contains(basePort) else {
            throw CLIError(
                failure: "invalid --base-port \(basePort)",
                cause: "each node uses ten ports: expected a port from 1 to \(65_535 - nodes * 10)",
                fix: "martlet demo --base-port 23790"
            )
        }
        func address(_ node: Int, _ offset: Int) -> Address {
            Address(host: "127.0.0.1", port: basePort + node * 10 + offset)
        }
        // Log only errors by default, so that the banner stays visible.
        let log = try LogSettings(level: log.logLevel ?? "error", format: log.logFormat)
        let members = (0..<nodes).map { node in
            NodeConfiguration.Member(
                name: "n\(node + 1)",
                peer: nodes == 1 ? nil : address(node, 1)
            )
        }
        return members.enumerated().map { node, member in
            var configuration = NodeConfiguration(
                name: member.name,
                dataDirectory: "\(directory)/\(member.name)",
                listeners: [
                    ListenerConfiguration(.etcd, address: address(node, 0)),
                    ListenerConfiguration(.kafka, address: address(node, 2)),
                    ListenerConfiguration(.http, address: address(node, 3)),
                    ListenerConfiguration(.resp, address: address(node, 4)),
                ],
                peer: member.peer,
                members: members,
                log: log
            )
            configuration.adminAPI.mode = .anonymous
            configuration.ownBackupStore = .directory(path: "\(directory)/store")
            return configuration
        }
    }

    /// Limits key history and record memory, which would otherwise grow for days under `--load`.
    private static func bounded(_ configuration: NodeConfiguration) throws -> NodeConfiguration {
        var configuration = configuration
        configuration.historyRetention = .revisions(10_000)
        configuration.memory = MemoryBudget(try .ofThisProcess(), recordBytes: 16 << 20)
        return configuration
    }

    private static func sampleLoad(
        for nodes: [NodeConfiguration],
        admin: ClientAccess.User?
    ) -> SampleLoad {
        func endpoints(_ service: ListenerConfiguration.Service) -> [Endpoint] {
            nodes.flatMap { $0.listeners(of: service) }
                .map { Endpoint(host: $0.address.host, port: $0.address.port) }
        }
        return SampleLoad(
            etcd: endpoints(.etcd),
            kafka: endpoints(.kafka),
            http: endpoints(.http),
            admin: admin
        ) { Output.warn($0) }
    }

    private var otherPorts: String {
        let next = basePort + 100 + nodes * 10
        return "martlet demo --base-port \(next < 65_000 ? next : 23_790)"
    }

    private func banner(_ running: [Node], admin: ClientAccess.User?) -> String {
        func addresses(_ service: ListenerConfiguration.Service) -> [String] {
            running.flatMap { $0.configuration.listeners(of: service) }.map { "\($0.address)" }
        }
        let endpoints = addresses(.etcd).joined(separator: ",")
        let brokers = addresses(.kafka).joined(separator: ",")
        let first = addresses(.http).first ?? ""
        let login = admin.map { " --user \($0.name)" } ?? ""
        let kcat = admin == nil ? "kcat -b \(brokers) -L\n  " : ""
        let redis = addresses(.resp).first ?? ""
        let redisLogin = admin.map { " --user \($0.name) --askpass" } ?? ""
        let password = admin.map { "\nLog in as \($0.name) with the password \($0.password)" } ?? ""
        return """
            Martlet \(Version.number): \(Count.of(running.count, "node")) on loopback. Ctrl-C stops the demo and deletes its data. Try:

              martlet kv put --endpoints \(endpoints)\(login) hello world
              etcdctl --endpoints \(endpoints)\(login) get hello
              etcdctl --endpoints \(endpoints)\(login) endpoint status -w table
              martlet topic \(load ? "describe" : "create") --endpoints \(brokers)\(login) orders
              redis-cli -u redis://\(redis)\(redisLogin) set greeting hello
              \(kcat)curl http://\(first)/readyz
              martlet cluster status --endpoints \(endpoints)\(login)

            Web console: http://\(first)/\(load ? "" : " (martlet demo --load fills it with sample data)")\(password)
            """
    }
}

/// A directory that is deleted when the command exits.
struct TemporaryDirectory {
    let path: String

    static func make() throws(CLIError) -> TemporaryDirectory {
        let parent = getenv("TMPDIR").map { String(cString: $0) } ?? "/tmp"
        do throws(FileError) {
            let path = try FileSystem.createPrivateDirectory(prefix: "\(parent)/martlet-demo-")
            return TemporaryDirectory(path: path)
        } catch {
            throw CLIError(
                failure: "cannot create a directory in \(parent)",
                cause: error.reason,
                fix: "TMPDIR=/somewhere/writable martlet demo"
            )
        }
    }

    func remove() { FileSystem.discardTree(path) }
}
