import ArgumentParser
import FoundationEssentials
import MartletCLISupport
import MartletClientCore
import MartletHost
import MartletModel
import MartletServices

struct ServiceBootstrapCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "bootstrap",
        abstract: "Print the bootstrap file with which Envoy or gRPC connects to the xDS port.",
        discussion: """
            This command does not connect. The TLS and login options are those that the client will use.
              martlet service bootstrap grpc --xds 127.0.0.1:18000 > bootstrap.json
              martlet service bootstrap envoy --xds 127.0.0.1:18000 --outbound 127.0.0.1:15001 > envoy.json
            """
    )

    @Argument(help: "The client.")
    var kind: Kind

    @Option(help: ArgumentHelp("The nodes' xDS listeners. Repeatable.", valueName: "host:port,..."))
    var xds: [String]

    @Option(
        help: ArgumentHelp(
            "The service whose identity the client has, for mutual TLS.",
            valueName: "name"
        )
    )
    var service: String?

    @Option(
        help: ArgumentHelp(
            "The client's name in the nodes' logs. (default: the service)",
            valueName: "name"
        )
    )
    var id: String?

    @Option(
        help: ArgumentHelp("Send requests to this zone while it has instances.", valueName: "zone")
    )
    var preferZone: String?

    @OptionGroup(title: "Envoy") var envoy: EnvoyOptions
    @OptionGroup(title: "gRPC") var grpc: GRPCOptions
    @OptionGroup(title: "Connection") var tls: TLSOptions
    @OptionGroup(title: "Connection") var login: LoginOptions

    enum Kind: String, CaseIterable, ExpressibleByArgument { case envoy, grpc }

    struct EnvoyOptions: ParsableArguments {
        @Option(
            help: ArgumentHelp(
                "Accept HTTP requests for the service in their Host header.",
                valueName: "ip:port"
            )
        )
        var outbound: String?

        @Option(
            help: ArgumentHelp(
                "Accept the traffic for one service. Repeatable.",
                valueName: "service=ip:port"
            )
        )
        var upstream: [String] = []

        @Option(
            help: ArgumentHelp(
                "Accept the traffic of --service from its callers.",
                valueName: "ip:port"
            )
        )
        var inbound: String?

        @Option(
            help: ArgumentHelp("Where the traffic of --inbound is forwarded.", valueName: "ip:port")
        )
        var application: String?

        @Option(
            help: ArgumentHelp(
                "Open Envoy's admin interface, which has no authentication.",
                valueName: "ip:port"
            )
        )
        var admin: String?
    }

    struct GRPCOptions: ParsableArguments {
        @Option(
            help: ArgumentHelp(
                "The --dir of 'martlet service certificate'.",
                valueName: "directory"
            ),
            completion: .directory
        )
        var certificateDir: String?
    }

    func validate() throws {
        if kind == .grpc {
            if login.name != nil {
                throw ValidationError(
                    "gRPC cannot send a password: use --cert and --key, or --token-file."
                )
            }
            if envoy.admin != nil { throw ValidationError("--admin applies only to Envoy.") }
            if login.tokenFile != nil, tls.cacert == nil {
                throw ValidationError("gRPC sends a token only over TLS: add --cacert.")
            }
            if (service == nil) != (grpc.certificateDir == nil) {
                throw ValidationError("For gRPC, --service and --certificate-dir go together.")
            }
        } else if grpc.certificateDir != nil {
            throw ValidationError(
                "--certificate-dir applies only to gRPC; Envoy gets its certificate by SDS."
            )
        }
    }

    func run() throws {
        let bootstrap = try Output.usage { () throws(CLIError) in try self.bootstrap() }
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
        Output.line(ByteSlice(Array(try encoder.encode(bootstrap.document))))
        if bootstrap.authorization != nil {
            Output.note("the file contains the password or token: let only Envoy read it")
        }
        if bootstrap.tokenFile != nil {
            Output.note(
                "gRPC sends the token only if GRPC_EXPERIMENTAL_XDS_BOOTSTRAP_CALL_CREDS=true"
            )
        }
        if kind == .grpc, bootstrap.servers.count > 1 {
            Output.note(
                "gRPC moves on to the next server only while it lacks a resource: for failover, "
                    + "give one host name that resolves to all nodes"
            )
        }
    }

    private func bootstrap() throws(CLIError) -> Bootstrap {
        try ClientTLS(cacert: tls.cacert, cert: tls.cert, key: tls.key).checkCombination()
        // A password may contain a comma.
        if xds.joined().contains("@") { throw MartletHost.Address.hasCredentials(in: "--xds") }
        var servers: [Bootstrap.Server] = []
        for text in xds.flatMap({ $0.split(separator: ",", omittingEmptySubsequences: false) }) {
            servers.append(try Self.server(String(text), flag: "--xds"))
        }
        var bootstrap = Bootstrap(
            try profile(),
            nodeID: id ?? service ?? kind.rawValue,
            servers: servers
        )
        bootstrap.authorityFile = try tls.cacert.map(Self.absolute)
        if let cert = tls.cert, let key = tls.key {
            bootstrap.clientFiles = try (Self.absolute(cert), Self.absolute(key))
        }
        switch kind {
        case .envoy:
            bootstrap.authorization = try authorization()
            if let admin = envoy.admin { bootstrap.admin = try Self.server(admin, flag: "--admin") }
        case .grpc:
            bootstrap.tokenFile = try login.tokenFile.map(Self.absolute)
            bootstrap.certificateDirectory = try grpc.certificateDir.map(Self.absolute)
        }
        return bootstrap
    }

    private func profile() throws(CLIError) -> ClientProfile {
        let given: [ClientProfile.Key: String?] = [
            .service: service, .preferZone: preferZone, .outbound: envoy.outbound,
            .upstream: envoy.upstream.isEmpty ? nil : envoy.upstream.joined(separator: ","),
            .inbound: envoy.inbound, .application: envoy.application,
        ]
        do {
            return try ClientProfile(
                kind == .envoy ? .envoy : .grpc,
                given.compactMapValues(\.self)
            )
        } catch {
            throw CLIError(
                failure: "invalid --\(error.key.rawValue)",
                cause: error.reason,
                fix: "see 'martlet service bootstrap --help'"
            )
        }
    }

    private func authorization() throws(CLIError) -> String? {
        var settings = ConnectionSettings(service: .http, timeoutSeconds: 1)
        (settings.user, settings.tokenFile) = (login.name, login.tokenFile)
        let variable = ProcessInfo.processInfo.environment["MARTLET_PASSWORD"]
        settings.password =
            login.passwordFile.map { .file($0) } ?? variable.map { .text($0) } ?? .prompt
        let access = try settings.access()
        guard let user = access.user else { return access.token.map { "Bearer \($0.text)" } }
        return "Basic " + Data("\(user.name):\(user.password)".utf8).base64EncodedString()
    }

    private static func server(_ text: String, flag: String) throws(CLIError) -> Bootstrap.Server {
        guard !text.contains("/"), let address = MartletHost.Address(text) else {
            throw MartletHost.Address.invalid(text, option: flag)
        }
        return Bootstrap.Server(host: address.host, port: address.port)
    }

    /// The client may be started in another directory.
    private static func absolute(_ path: String) throws(CLIError) -> String {
        try ContextStore().absolute(path)
    }
}
