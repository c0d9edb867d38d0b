import Configuration
import ArgumentParser
import Client
import Controller
import EtcdFront

/// Which nodes a client command talks to.
struct Endpoints: ParsableArguments {
    @Option(help: "Nodes to try in turn, HOST:PORT,…")
    var endpoints = "127.0.0.1:2379"

    @Option(
        name: .customLong("keyspace"),
        help: "The keyspace that is meant, if not 'default'; see 'martlet keyspace list'."
    )
    var keyspaceOption: String?

    @Option(help: "Seconds to wait for an answer.")
    var timeout = 5

    @OptionGroup var tls: TLSOptions

    @OptionGroup var login: LoginOptions

    /// The keyspace that `--keyspace` or else the endpoints' host names select.
    ///
    /// It is always sent as a header, so it also applies when a command connects to other members.
    var keyspace: String? {
        keyspaceOption ?? (try? addresses())?.first.flatMap { KeyspaceHost($0.host) }?.keyspace
    }

    /// Runs `body` with a connection; what fails is told in three lines.
    func withClient(_ body: (EtcdClient) async throws -> Void) async throws {
        do {
            try await EtcdClient.withConnection(
                to: try addresses(),
                keyspace: keyspace,
                try access(),
                body
            )
        } catch let error as ClientError {
            Output.printError(complaint(error))
            throw ExitCode(error.exitCode)
        } catch let complaint as CLIError {
            Output.printError(complaint)
            throw ExitCode(64)
        }
    }

    func access() throws(CLIError) -> ClientAccess {
        ClientAccess(
            timeoutSeconds: Int64(timeout),
            tls: try tls.context(),
            user: try login.user()
        )
    }

    func addresses() throws(CLIError) -> [Endpoint] {
        try Self.check(timeout: timeout)
        var found: [Endpoint] = []
        for part in endpoints.split(separator: ",") {
            let text = try Address.hostAndPort(part, byTLS: tls.cacert != nil)
            let address = try Address.parse(text, option: "--endpoints")
            found.append(Endpoint(host: address.host, port: address.port))
        }
        guard !found.isEmpty else { throw Address.invalid(endpoints, option: "--endpoints") }
        let selected = Set(found.map { KeyspaceHost($0.host)?.keyspace ?? KeyspaceName.ofDefault })
        guard keyspaceOption != nil || selected.count == 1 else {
            throw CLIError(
                failure: "--endpoints select different keyspaces: "
                    + selected.sorted().joined(separator: ", "),
                cause: "the keyspace would depend on which node answers",
                fix: "use host names of one keyspace, or add --keyspace NAME"
            )
        }
        return found
    }

    static func check(timeout: Int) throws(CLIError) {
        guard timeout > 0 else {
            throw CLIError(
                failure: "--timeout \(timeout)",
                cause: "it takes a number of seconds, at least 1",
                fix: "--timeout 5"
            )
        }
    }

    private func fix(of message: String, _ code: Int) -> String {
        switch code {
        case _ where message.hasSuffix("user name is empty") && login.name == nil:
            "--user NAME --password-file FILE"
        case 7: "log in as another (--user), or see: etcdctl user get NAME --detail"
        case _ where message.hasPrefix("martlet: "):
            "martlet keyspace list --endpoints \(endpoints)"
        case _ where Self.isOfRequest(code): "correct the request: martlet kv --help"
        default: "martlet cluster status --endpoints \(endpoints)"
        }
    }

    /// InvalidArgument, NotFound, AlreadyExists, FailedPrecondition, OutOfRange: it would fail again.
    private static func isOfRequest(_ code: Int) -> Bool { [3, 5, 6, 9, 11].contains(code) }

    func complaint(_ error: ClientError) -> CLIError {
        switch error {
        case .unreachable(let reason):
            .unreachable(endpoints, reason)
        case .refused(let code, let message):
            CLIError(
                failure: message,
                cause: "the server refused the request (gRPC status \(code))",
                fix: fix(of: message, code)
            )
        case .timedOut:
            CLIError(
                failure: "no answer within \(timeout) s",
                cause: "the cluster has no leader, or the node is overloaded",
                fix: "martlet cluster status --endpoints \(endpoints)"
            )
        case .malformedAnswer(let reason):
            CLIError(
                failure: "the answer makes no sense: \(reason)",
                cause: "what listens at \(endpoints) may be no etcd API",
                fix: "curl http://\(endpoints)/version"
            )
        }
    }
}

extension ClientError {
    /// As sysexits.h numbers them, and 124 for a time-out.
    var exitCode: Int32 {
        switch self {
        case .unreachable: 69
        case .refused, .malformedAnswer: 1
        case .timedOut: 124
        }
    }
}
