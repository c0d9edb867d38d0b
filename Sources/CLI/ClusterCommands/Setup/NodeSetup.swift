import MartletAdminClient
import MartletCLISupport
import MartletClientCore
import MartletHost
import MartletNode
import MartletNodeSettings
import MartletSystemEnvironment
import NIOSSL

/// The steps that `martlet init` and `martlet join` share; each can be repeated after an interruption.
struct NodeSetup {
    private static let startTimeout = Duration.seconds(120)
    private static let startOver =
        "remove any member that 'martlet cluster status' shows as not started, and see "
        + "\"Start over\" in docs/operations/bootstrap.md"
    private static let unusableAdminListener = CLIError(
        failure: "other machines could not join through the listener named admin",
        cause: "it needs tls=on, and must not require client certificates",
        fix: "correct that --set, or give your listener another name"
    )

    let directory: SetupDirectory

    /// What the node will run with.
    let node: NodeConfiguration

    /// Whether an interrupted run has started the node already.
    let hasData: Bool

    /// Nil if the file that exists is kept.
    var newSettings: SettingsFile?
    private let options: SetupOptions

    /// Checks that the machine can become a node, and changes nothing; `member` is the node to join.
    init(_ options: SetupOptions, joining member: Address?) async throws {
        self.options = options
        directory = try SetupDirectory(settingsFile: options.config)
        let (path, author) = (
            directory.settingsPath, member == nil ? .initialize : SettingsFile.Author.join
        )
        if !options.skipsService { try SystemService.checkIsUsable(with: path) }
        let (existing, unfinished) = try (
            directory.text(of: path), directory.text(of: directory.unfinished)
        )
        if let existing, !SettingsFile.isPackaged(existing) {
            guard SettingsFile.isWritten(by: author, existing) else {
                if try Self.isUsed(options.dataDirectory) { throw Self.used(options.dataDirectory) }
                throw Self.foreign(path, author)
            }
            let former = try SettingsFile.configuration(existing, at: path)
            let isUsed = try Self.isUsed(former.dataDirectory)
            if isUsed, unfinished == nil { throw Self.used(former.dataDirectory) }
            // Only what an unfinished run wrote, and no node has used, may change with the options.
            if isUsed || existing != unfinished {
                if let host = options.hosts.first, former.authority?.hosts.contains(host) == false {
                    throw Self.otherHost(than: host, in: path)
                }
                (node, hasData) = (former, isUsed)
                Output.note("keeping \(path), which takes precedence over this command's options")
                return
            }
        }
        let role =
            member == nil ? "initial-admin-password-file" : "join"
        let passwordFile = directory.adminPassword
        let settings = await SettingsFile(
            by: author,
            options,
            hosts: try LocalMachine.hosts(given: options.hosts, facing: member),
            dataDirectory: try ContextStore().absolute(options.dataDirectory),
            own: [
                ("ca-dir", [directory.authorities]), (role, [member?.description ?? passwordFile]),
            ]
        )
        (node, hasData) = (try SettingsFile.configuration(settings.text, at: path), false)
        newSettings = settings
        if try Self.isUsed(node.dataDirectory) { throw Self.used(node.dataDirectory) }
        guard adminListener?.requiresLogin == false else { throw Self.unusableAdminListener }
        try await LocalMachine.check(hosts: options.hosts)
        if !options.skipsService { try await checkPorts() }
    }

    /// Writes the settings; the files that they name must exist by then.
    func writeSettings() async throws {
        let text = newSettings?.text
        // A file that is kept may have been edited, so a later run must not take it for its own.
        try directory.write(text ?? "", to: directory.unfinished)
        if let text { try directory.write(text, to: directory.settingsPath, permissions: 0o644) }
        try await SystemService.adopt(directory)
    }

    /// Starts the service, and waits until the node serves a cluster that requires logins.
    func startService() async throws {
        try await SystemService.start()
        let client = JoinClient(try adminEndpoint(), tls: try tls())
        let deadline = ContinuousClock.now + Self.startTimeout
        try await Progress.during("waiting for node \(node.name)") {
            while await !client.servesLogins() {
                guard .now < deadline else {
                    throw CommandFailure(
                        .timedOut,
                        failure: "node \(node.name) has started, but does not serve yet",
                        cause:
                            "it is still copying data, or the others cannot reach it at \(peerAddress)",
                        fix:
                            "see what it waits for with '\(SystemService.logCommand)', and run this "
                            + "command again; if that address is wrong, \(Self.startOver)"
                    )
                }
                try await Task.sleep(for: .milliseconds(200))
            }
        }
    }

    /// Where this machine reaches the node's admin API.
    func adminEndpoint() throws(CLIError) -> Endpoint {
        guard let address = adminListener?.address else {
            throw CLIError(
                failure: "\(directory.settingsPath) has no TLS port for the admin API",
                cause: "its listener with protocol=http,tls=on was removed",
                fix: "add it again, or use --no-service"
            )
        }
        let loopback = address.host == "::" ? "::1" : "127.0.0.1"
        return Endpoint(host: address.isWildcard ? loopback : address.host, port: address.port)
    }

    var adminListener: ListenerConfiguration? { node.listeners(of: .http).first { $0.tls != nil } }

    var peerAddress: String { (node.peerAdvertised ?? node.peer)?.description ?? "" }

    /// Saves the admin's context for this node, and returns its name; only the founder has the password.
    func saveContext(password: String?) throws -> String {
        try AdminContext(
            name: node.name,
            endpoint: Address.authority(node.clientURLs.first?[...] ?? ""),
            authorityFile: AuthorityRole.client.certificate(in: authorities),
            password: password
        ).save()
    }

    var authorities: String { node.authority?.directory ?? directory.authorities }

    func tls() throws -> TLSConfiguration {
        try .adminClient(authority: StoredAuthority(.client, in: authorities).bundle)
    }

    var startCommand: String { "martlet start --config \(directory.settingsPath)" }

    /// What both commands report as JSON or YAML.
    var fields: [OutputValue.Field] {
        [
            OutputValue.Field(name: "name", value: .text(node.name)),
            OutputValue.Field(name: "config", value: .text(directory.settingsPath)),
            OutputValue.Field(name: "started", value: .flag(!options.skipsService)),
        ]
    }

    private func checkPorts() async throws {
        for address in node.listeners.map(\.address) + [node.peer].compactMap(\.self)
        where await LocalMachine.isTaken(address) {
            throw CommandFailure(
                failure: "port \(address.port) is in use",
                cause: "another program listens on it: ss -ltnp 'sport = \(address.port)'",
                fix:
                    "stop that program, or choose another port with --set; see 'martlet start --help'"
            )
        }
    }

    private static func isUsed(_ directory: String) throws(CLIError) -> Bool {
        try TextFile.isReachable("\(directory)/node.json")
    }

    private static func used(_ data: String) -> CommandFailure {
        CommandFailure(
            failure: "this machine is a node already",
            cause: "\(data) has its data, so nothing was changed",
            fix:
                "to add other machines, run 'martlet cluster token create'; to discard the node and "
                + "its data, see \"Start over\" in docs/operations/bootstrap.md"
        )
    }

    private static func otherHost(than host: String, in path: String) -> CommandFailure {
        CommandFailure(
            failure: "this machine was set up with another --host than \(host)",
            cause: "the cluster may know it by the one in \(path), so nothing was changed",
            fix: "leave out --host to keep that one; to change it, \(startOver)"
        )
    }

    private static func foreign(_ path: String, _ author: SettingsFile.Author) -> CommandFailure {
        CommandFailure(
            failure: "\(path) has settings that 'martlet \(author.rawValue)' did not write",
            cause: "they would be lost, so nothing was changed",
            fix: "move the file away, and give the settings that you need with --set NAME=VALUE"
        )
    }
}
