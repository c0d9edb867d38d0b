package import ArgumentParser
package import MartletClientCore
import MartletHost
import MartletKafkaWire
import MartletModel

/// The connection options of commands that use the Kafka port.
package struct KafkaOptions: ParsableArguments {
    package init() {}

    @Option(name: [.long, .customLong("brokers")], help: Service.kafka.endpointsHelp)
    package var endpoints: [String] = []

    @OptionGroup package var shared: ConnectionOptions

    /// Stands for `connectionLost` before the first response, when nothing can have been written.
    ///
    /// A broker closes a connection beyond a quota at its first request, and Kafka has no error for that.
    package static let connectionRejected = KafkaClientError.unreachable(
        "the connection closed before its first response: the node is stopping, the network "
            + "failed, or a 'connections' quota is used up"
    )

    /// Connects and runs `body`, converting client errors to messages and exit codes.
    ///
    /// `topics` are those that the command names; the error for a missing one suggests a similar name.
    package func withClient(
        topics: [String] = [],
        _ body: (KafkaClient) async throws -> Void
    ) async throws {
        try await withConnection(topics: topics) { client, _ in try await body(client) }
    }

    /// Like `withClient`, for commands that open connections of their own.
    package func withConnection(
        topics: [String] = [],
        _ body: (KafkaClient, Connection) async throws -> Void
    ) async throws {
        let connection = try Connection(shared.settings(for: .kafka, endpoints: endpoints))
        try await connection.locate()
        var isConnected = false
        do {
            try await KafkaClient.withConnection(to: connection.addresses, connection.access) {
                client in
                isConnected = true
                do {
                    try await body(client, connection)
                } catch KafkaClientError.refused(.unknownTopicOrPartition, let message)
                    where !topics.isEmpty
                {
                    throw await Self.unknownTopic(message, among: topics, client)
                }
            }
        } catch let error as KafkaClientError {
            let isRejected = error == .connectionLost && !isConnected && !Task.isCancelled
            throw await Self.explain(isRejected ? Self.connectionRejected : error, connection)
        }
    }

    /// Finds the missing one of the `named` topics, and suggests a similar name.
    package static func unknownTopic(
        _ message: String,
        among named: [String],
        _ client: KafkaClient
    ) async -> CommandFailure {
        guard let topics = try? await client.metadata(of: nil).topics.compactMap(\.name?.text)
        else {
            return CommandFailure(
                failure: message,
                cause: "the topic or the partition does not exist",
                fix: "martlet topic list"
            )
        }
        guard let missing = named.first(where: { !topics.contains($0) }) else {
            return CommandFailure(
                failure: message,
                cause: "a topic of that name exists, but this partition is not part of it",
                fix: "martlet topic describe \(named.count == 1 ? named[0] : "NAME")"
            )
        }
        let similar = Suggestion.nearest(to: missing, among: topics)
        return CommandFailure(
            failure: "there is no topic '\(missing)'",
            cause: similar.map { "did you mean '\($0)'?" }
                ?? "the cluster has \(Count.of(topics.count, "topic")), none with that name",
            fix: similar.map { "martlet topic describe \($0)" }
                ?? "see 'martlet topic list'; to create it: martlet topic create \(missing)"
        )
    }

    package static func explain(
        _ error: KafkaClientError,
        _ connection: Connection
    ) async -> CommandFailure {
        switch error {
        case .connectionFailed(let failures):
            await ConnectionDiagnosis(connection: connection).explain(failures)
        case .loginRequired where connection.settings.tls.cert != nil:
            CommandFailure(
                .denied,
                failure: "the Kafka port requires a login, and closed the certificate's connection",
                cause:
                    "the certificate's tenant is unknown, suspended or over its connections quota, or "
                    + "the listener accepts only passwords",
                fix: "ask a cluster admin to check the tenant, or add --user"
            )
        case .loginRequired:
            CommandFailure(
                .denied,
                failure: "the \(connection.settings.service.rawValue) port requires a login",
                cause:
                    "no user was given; without --allow-anonymous kafka, other hosts always need one",
                fix: connection.settings.advice(adding: "--user NAME --password-file FILE")
            )
        case .unreachable(let reason): connection.unreachable(reason)
        case .refused(.saslAuthenticationFailed, _): connection.loginFailed
        case .refused(.throttlingQuotaExceeded, let message): connection.throttled(message)
        case .refused(let code, let message) where deniedResource(code) != nil:
            connection.denied(
                message,
                cause: "no ACL allows the request on the \(deniedResource(code) ?? "")"
            )
        case .refused(.requestTimedOut, let message), .refused(.networkException, let message),
            .refused(.notEnoughReplicasAfterAppend, let message):
            connection.outcomeUnknown(message)
        case .refused(let code, let message)
        where code.isRetriable && !retriableRejections.contains(code):
            connection.unavailable(message)
        case .refused(let code, let message):
            CommandFailure(
                failure: message,
                cause: "the server rejected the request (\(code))",
                fix: fix(code, connection)
            )
        case .timedOut: connection.timedOut
        case .connectionLost:
            CommandFailure(
                .timedOut,
                failure: connection.connectionLost.error.failure,
                cause: "the node stopped, the network failed, or a 'connections' quota is used up; "
                    + "a write may still be applied",
                fix: connection.connectionLost.error.fix
            )
        case .invalidResponse(let reason): connection.invalidResponse(reason)
        }
    }

    /// Kafka calls these retriable, although they are also the response of a healthy cluster.
    private static let retriableRejections: [KafkaErrorCode] = [
        .corruptMessage, .unknownTopicOrPartition, .unknownTopicID, .listenerNotFound,
        .kafkaStorageError, .concurrentTransactions,
    ]

    /// The kind of resource that an authorization error is about; nil for any other error.
    private static func deniedResource(_ code: KafkaErrorCode) -> String? {
        switch code {
        case .topicAuthorizationFailed: "topic"
        case .groupAuthorizationFailed: "consumer group"
        case .transactionalIDAuthorizationFailed: "transactional ID"
        case .clusterAuthorizationFailed: "cluster"
        default: nil
        }
    }

    private static func fix(_ code: KafkaErrorCode, _ connection: Connection) -> String {
        switch code {
        case .topicAlreadyExists, .unknownTopicOrPartition: "martlet topic list"
        case .policyViolation: "correct the request; if it exceeds a quota: martlet quota list"
        case .invalidConfig: "correct the setting"
        case .nonEmptyGroup, .unknownMemberID: "stop its members first: martlet group describe NAME"
        case .groupIDNotFound: "martlet group list"
        case .listenerNotFound:
            "a partition's leader lacks this listener: give every node Kafka listeners of the same names"
        case _ where code.isRetriable:
            "try again, or check the cluster: \(connection.statusCommand)"
        default: "correct the request; retrying it will not help"
        }
    }
}
