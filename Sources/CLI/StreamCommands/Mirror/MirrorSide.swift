import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletKafkaWire
import MartletMirroring
import MartletUserInput

/// One cluster of a mirror: a context, with the flags that override its fields.
struct MirrorSide {
    /// A SASL mechanism for passwords, by its name in any case.
    struct Mechanism: ExpressibleByArgument {
        private static let named: [String: BrokerSettings.PasswordMechanism] = [
            "SCRAM-SHA-256": .scramSHA256, "SCRAM-SHA-512": .scramSHA512, "PLAIN": .plain,
        ]

        static var allValueStrings: [String] { named.keys.sorted() }

        static var help: ArgumentHelp {
            ArgumentHelp(
                "How the Kafka port checks the password. (default: SCRAM-SHA-256)",
                valueName: "name"
            )
        }

        let value: BrokerSettings.PasswordMechanism

        init?(argument: String) {
            guard let value = Self.named[argument.uppercased()] else { return nil }
            self.value = value
        }
    }

    /// `source` or `target`, as in the flags.
    let role: String
    private var context: Context
    private let timeoutSeconds: Int
    private let password: String?
    private let mechanism: BrokerSettings.PasswordMechanism

    /// Only a context that is named is used, so that the two sides never default to the same cluster.
    init(
        _ role: String,
        context name: String?,
        mechanism: Mechanism? = nil,
        flags: [Context.Field: String?],
        timeoutSeconds: Int,
        store: ContextStore = ContextStore()
    ) throws(CLIError) {
        self.role = role
        self.mechanism = mechanism?.value ?? .scramSHA256
        self.timeoutSeconds = timeoutSeconds
        password = store.environment["MARTLET_\(role.uppercased())_PASSWORD"]
        let saved = name == nil ? nil : try store.select(name)
        context = saved ?? Context(name: role)
        let given = flags.compactMapValues { $0 }
        // A context's credentials go only to its own endpoints.
        if saved != nil,
            let field = Service.allCases.map(\.contextField).first(where: { given[$0] != nil })
        {
            throw CLIError(
                failure: "--\(role)-\(field.rawValue) cannot be combined with --\(role)",
                cause: "a context's credentials are sent only to its own endpoints",
                fix: "martlet context set \(context.name) --\(field.rawValue) HOST:PORT"
            )
        }
        if given[.user] != nil { (context[.tokenFile], context[.passwordFile]) = (nil, nil) }
        if given[.tokenFile] != nil { context[.user] = nil }
        for (field, value) in given { context[field] = value }
        if mechanism != nil, context[.user] == nil {
            throw CLIError(
                failure: "--\(role)-sasl-mechanism needs a user",
                cause: "it selects how a password is checked",
                fix: "add --\(role)-user NAME; for OAUTHBEARER, use only --\(role)-token-file"
            )
        }
    }

    func has(_ service: Service) -> Bool { context[service.contextField] != nil }

    func require(_ service: Service, for purpose: String) throws(CLIError) {
        guard !has(service) else { return }
        throw CLIError(
            failure: "the \(role) has no \(service.rawValue) endpoints",
            cause: "they are needed \(purpose)",
            fix:
                "add --\(role)-\(service.contextField.rawValue) HOST:\(service.defaultPort), or --\(role) CONTEXT"
        )
    }

    /// Loads the files of a port; nil if it has no endpoints.
    func connection(_ service: Service) throws(CLIError) -> Connection? {
        guard let endpoints = context[service.contextField] else { return nil }
        var settings = ConnectionSettings(service: service, timeoutSeconds: timeoutSeconds)
        settings.endpoints = endpoints
        settings.origin = .flag
        settings.tls = ClientTLS(cacert: context[.cacert], cert: context[.cert], key: context[.key])
        settings.user = context[.user]
        settings.tokenFile = settings.user == nil ? context[.tokenFile] : nil
        if let file = context[.passwordFile] {
            settings.password = .file(file)
        } else if let password {
            settings.password = .text(password)
        } else if let user = settings.user {
            throw CLIError(
                failure: "no password for the \(role)'s user \(user.prefix { $0 != ":" })",
                cause: "a mirror runs unattended, so it does not prompt",
                fix:
                    "add --\(role)-password-file FILE, or set MARTLET_\(role.uppercased())_PASSWORD"
            )
        }
        return try Connection(settings)
    }

    func address() throws(CLIError) -> ClusterAddress {
        if mechanism == .plain, let kafka = try connection(.kafka), kafka.access.tls == nil {
            Output.warn(
                "PLAIN sends the \(role)'s password unencrypted: use TLS, with --\(role)-cacert"
            )
        }
        return ClusterAddress(kafka: try port(.kafka), etcd: try port(.etcd))
    }

    private func port(_ service: Service) throws(CLIError) -> ClusterAddress.Port? {
        guard let connection = try connection(service) else { return nil }
        let (settings, access) = (connection.settings, connection.access)
        var port = ClusterAddress.Port(connection.addresses) {
            guard access.token != nil else { return access }
            return try settings.access()
        }
        port.mechanism = mechanism
        return port
    }

    /// Converts a client's error to a message and an exit code.
    func explain(_ error: any Error) async throws -> any Error {
        if case .refused(.unsupportedSASLMechanism, let reason)? = error as? KafkaClientError {
            return CommandFailure(
                .denied,
                failure: "cannot log in to the \(role)",
                cause: reason,
                fix: "choose a mechanism with --\(role)-sasl-mechanism"
            )
        }
        if let error = error as? KafkaClientError, let connection = try connection(.kafka) {
            return await KafkaOptions.explain(error, connection)
        }
        if let error = error as? ClientError, let connection = try connection(.etcd) {
            return await EtcdTarget(connection: connection, keyspace: nil).explain(error)
        }
        guard !(error is CLIError) else { return error }
        return CommandFailure(
            failure: "\(error)",
            cause: "the \(role) is not in the expected state",
            fix: "see 'martlet mirror status'"
        )
    }

    /// Throws if a port rejects the login, which waiting would not fix.
    ///
    /// An unreachable port passes.
    func checkLogins() async throws {
        do {
            try await port(.kafka)?.withKafka { _ in }
            if let etcd = try connection(.etcd) {
                try await EtcdClient.withConnection(to: etcd.addresses, etcd.access) { _ in }
            }
        } catch {
            guard let failure = try await explain(error) as? CommandFailure else { throw error }
            Output.warn(
                "cannot connect to the \(role): \(failure.error.failure): \(failure.error.cause)"
            )
            if failure.exitCode == .denied { throw failure }
        }
    }
}
