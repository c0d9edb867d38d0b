import Configuration
import ArgumentParser
import Bytes
import Client
import KafkaWire

#if canImport(Glibc)
import Glibc
#endif

/// Which nodes a command of topics talks to, on Kafka's port.
struct Brokers: ParsableArguments {
    @Option(help: "Nodes to try in turn, HOST:PORT,… where Kafka's clients connect.")
    var endpoints = "127.0.0.1:9092"

    @Option(help: "Seconds to wait for an answer.")
    var timeout = 5

    @OptionGroup var tls: TLSOptions

    @OptionGroup var login: LoginOptions

    /// Runs `body` with a client; what fails is told in three lines.
    func withClient(_ body: (KafkaClient) async throws -> Void) async throws {
        do {
            try await KafkaClient.withConnection(
                to: try addresses(),
                try access()
            ) { client in
                do {
                    try await body(client)
                } catch KafkaClientError.refused(.unknownTopicOrPartition, let message) {
                    Output.printError(await unknownTopic(message, client))
                    throw ExitCode.failure
                }
            }
        } catch let error as KafkaClientError {
            Output.printError(complaint(error))
            throw ExitCode(error.exitCode)
        } catch let complaint as CLIError {
            Output.printError(complaint)
            throw ExitCode.usage
        }
    }

    func addresses() throws(CLIError) -> [Endpoint] {
        try Endpoints.check(timeout: timeout)
        let parts = endpoints.split(separator: ",")
        let addresses = parts.compactMap { Address(String($0)) }
        guard !parts.isEmpty, addresses.count == parts.count else {
            throw CLIError(
                failure: "'\(endpoints)' is not a list of addresses",
                cause: "--endpoints takes HOST:PORT,… without a scheme",
                fix: "--endpoints 127.0.0.1:9092"
            )
        }
        return addresses.map { Endpoint(host: $0.host, port: $0.port) }
    }

    func access() throws(CLIError) -> ClientAccess {
        ClientAccess(
            timeoutSeconds: Int64(timeout),
            tls: try tls.context(protocols: []),
            user: try login.user()
        )
    }

    /// What was probably meant, as the cluster has it.
    private func unknownTopic(_ message: String, _ client: KafkaClient) async -> CLIError {
        let topics = try? await client.metadata(of: nil).topics.compactMap(\.name?.text)
        let named = message.split(separator: "'").dropFirst().first.map(String.init) ?? ""
        guard topics?.contains(named) != true else {
            return CLIError(
                failure: message,
                cause: "the topic is there, the partition is not",
                fix: "martlet topic describe \(named)"
            )
        }
        let meant = Suggestion.nearest(to: named, among: topics ?? [])
        return CLIError(
            failure: "there is no topic '\(named)'",
            cause: meant.map { "there is one named '\($0)'" }
                ?? "none of the cluster's \(Count.of(topics?.count ?? 0, "topic")) has that name",
            fix: meant.map { "martlet topic describe \($0)" } ?? "martlet topic create \(named)"
        )
    }

    func complaint(_ error: KafkaClientError) -> CLIError {
        switch error {
        case .unreachable(let reason):
            .unreachable(endpoints, reason)
        case .refused(let code, let message):
            CLIError(
                failure: message,
                cause: "the server refused the request (\(code))",
                fix: Self.fix(code, message)
            )
        case .timedOut:
            CLIError(
                failure: "no answer within \(timeout) s",
                cause: "the cluster has no leader, or the node hangs up on who does not log in"
                    + " (--user) or speak TLS (--cacert)",
                fix: "martlet cluster status"
            )
        case .malformedAnswer(let reason):
            CLIError(
                failure: "the answer makes no sense: \(reason)",
                cause: "what listens at \(endpoints) may not speak Kafka's protocol",
                fix: "name the port of Kafka's clients: --endpoints HOST:9092"
            )
        }
    }

    private static func fix(_ code: KafkaErrorCode, _ message: String) -> String {
        switch code {
        case .topicAlreadyExists: "martlet topic list"
        case .invalidConfig: settingMeant(in: message).map { "\($0)=…" } ?? "correct the value"
        case .nonEmptyGroup, .unknownMemberID: "stop its members first: martlet group describe NAME"
        case .groupIDNotFound: "martlet group list"
        case .saslAuthenticationFailed: "martlet user list; martlet user password NAME"
        default:
            code.isRetriable ? "try again; martlet cluster status" : "martlet topic --help"
        }
    }

    /// A server that does not know a setting says which there are.
    private static func settingMeant(in message: String) -> String? {
        guard let named = message.split(separator: "'").first else { return nil }
        let known = message.dropFirst(named.count).split { " ,:".contains($0) }
        return Suggestion.nearest(
            to: String(named),
            among: known.map(String.init).filter { $0.contains(".") }
        )
    }
}

extension KafkaClientError {
    /// As sysexits.h numbers them, and 124 for a time-out.
    var exitCode: Int32 {
        switch self {
        case .unreachable: 69
        case .refused(.topicAuthorizationFailed, _), .refused(.groupAuthorizationFailed, _),
            .refused(.clusterAuthorizationFailed, _), .refused(.saslAuthenticationFailed, _):
            77
        case .refused, .malformedAnswer: 1
        case .timedOut: 124
        }
    }
}
