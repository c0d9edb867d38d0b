import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletHost
import MartletKafkaWire
import MartletMirroring

extension Connection {
    /// The access without a user, a token or a certificate; nil if it has none of them anyway.
    func anonymousAccess() throws(CLIError) -> ClientAccess? {
        guard access.user != nil || access.token != nil || settings.tls.cert != nil else {
            return nil
        }
        var anonymous: ConnectionSettings = settings
        (anonymous.user, anonymous.tokenFile) = (nil, nil)
        anonymous.tls = ClientTLS(cacert: settings.tls.cacert)
        return try anonymous.access()
    }
}

/// One cluster of a mirror: a context, with the flags that override its fields.
struct MirrorSide {
    /// `source` or `target`, as in the flags.
    let role: String

    /// Whether any of its flags is on the command line.
    let isGiven: Bool
    private var context: Context
    private var searches: [Service: Connection] = [:]
    private var isOrdered = false
    private let timeoutSeconds: Int
    private let password: String?
    private let mechanism: BrokerSettings.PasswordMechanism

    /// Only a context that is named is used, so that the two sides never default to the same cluster.
    init(
        _ role: String,
        context name: String?,
        mechanism: SASLMechanismName? = nil,
        flags: [Context.Field: String?],
        timeoutSeconds: Int,
        store: ContextStore = ContextStore()
    ) throws(CLIError) {
        self.role = role
        self.timeoutSeconds = timeoutSeconds
        password = store.environment["MARTLET_\(role.uppercased())_PASSWORD"]
        let saved = name == nil ? nil : try store.select(name)
        try Context.checkNoneIsEmpty(flags, prefix: role + "-", replacing: saved)
        let savedMechanism = try saved?.mechanism()
        self.mechanism = (mechanism ?? savedMechanism)?.value ?? .scramSHA256
        context = saved ?? Context(name: role)
        let given = flags.compactMapValues { $0 }
        isGiven = name != nil || !given.isEmpty
        // A context's credentials go only to its own endpoints.
        if saved != nil,
            let field = ([.endpoints] + Service.allCases.map(\.contextField)).first(where: {
                given[$0] != nil
            })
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
                "add --\(role)-endpoints HOST:\(service.defaultPort), or --\(role) CONTEXT"
        )
    }

    /// Looks for the ports that are not given by protocol: the `needed` ones, or else all that there are.
    mutating func findPorts(_ needed: [Service], waits: Bool) async throws {
        // Naming one protocol's endpoints limits a command without a selection to that protocol.
        guard let given = context.endpointLists.first, !needed.isEmpty || context[.endpoints] != nil
        else { return }
        var unanswered: [(service: Service, connection: Connection)] = []
        for service in needed.isEmpty ? [.etcd, .kafka] : needed where !has(service) {
            let connection = try connection(service, at: given, takesAnyPort: true)
            switch waits ? try await awaitAnswer(to: connection) : await connection.search() {
            case .found(let found):
                searches[service] = connection
                context[service.contextField] = found.map(\.description).joined(separator: ",")
            case .missing where needed.isEmpty: continue
            case .missing(let failure), .unreachable(let failure): throw failure
            case .unknown: unanswered.append((service, connection))
            }
        }
        let isUp = has(.etcd) || has(.kafka)
        for (service, connection) in unanswered {
            // etcd and Apache Kafka have one protocol. Otherwise the port counts as down, not as absent.
            if needed.isEmpty, isUp, await connection.servesOnlyAnotherProtocol() { continue }
            context[service.contextField] = given
        }
    }

    /// Puts a node with a quorum first on each port, for a command that does not keep retrying.
    mutating func preferQuorum() async throws {
        for service in [Service.etcd, .kafka] where searches[service] == nil {
            searches[service] = try connection(service)
            _ = await searches[service]?.located()
        }
        isOrdered = true
    }

    /// Waits for the etcd port of a Martlet source, on which a mirror of topics reads the tenant's regions.
    mutating func findPortForRegions() async throws {
        guard !has(.etcd), context[.endpoints] != nil, let kafka = try port(.kafka) else { return }
        var hasWarned = false
        while true {
            if let isMartlet = try? await kafka.withKafka({ try await $0.isMartlet() }) {
                if isMartlet { try await findPorts([.etcd], waits: true) }
                return
            }
            if !hasWarned { try await checkLogins() }
            hasWarned = true
            try await Task.sleep(for: .seconds(1))
        }
    }

    private func awaitAnswer(to connection: Connection) async throws -> PortSearch {
        var hasWarned = false
        while true {
            let result = await connection.search()
            guard case .unknown = result else { return result }
            let service = connection.settings.service
            if await connection.servesOnlyAnotherProtocol() {
                try require(service, for: "for the selection, and its server does not name them")
            }
            if !hasWarned {
                var side = self
                side.context[service.contextField] = connection.settings.endpoints
                try await side.checkLogins()
            }
            hasWarned = true
            try await Task.sleep(for: .seconds(1))
        }
    }

    /// Loads the files of a port; nil if it has no endpoints.
    func connection(_ service: Service) throws(CLIError) -> Connection? {
        guard let endpoints = context[service.contextField] else { return nil }
        return try connection(service, at: endpoints, takesAnyPort: false)
    }

    /// The Redis port: a source is a server of another kind, whereas any port of a target leads to it.
    func redisConnection() throws(CLIError) -> Connection {
        if context.endpointLists.isEmpty { try require(.redis, for: "for --redis") }
        var side = self
        let isTarget: Bool = role == "target"
        if !isTarget, context[.user] == nil, password ?? context[.passwordFile] != nil {
            side.context[.user] = "default"
        }
        return try side.connection(.redis, at: context.endpointLists[0], takesAnyPort: isTarget)
    }

    private func connection(
        _ service: Service,
        at endpoints: String,
        takesAnyPort: Bool
    ) throws(CLIError) -> Connection {
        var settings = ConnectionSettings(service: service, timeoutSeconds: timeoutSeconds)
        settings.endpoints = endpoints
        settings.origin = .flag
        settings.takesAnyPort = takesAnyPort
        settings.tls = ClientTLS(cacert: context[.cacert], cert: context[.cert], key: context[.key])
        settings.user = context[.user]
        settings.tokenFile = settings.user == nil ? context[.tokenFile] : nil
        if let file = context[.passwordFile] {
            settings.password = .file(file)
        } else if let password {
            settings.password = .text(password)
        } else if let user = settings.user {
            throw CLIError(
                failure: "no password for the \(role)'s user \(Redaction.user(user))",
                cause: "a mirror runs unattended, so it does not prompt",
                fix:
                    "add --\(role)-password-file FILE, or set MARTLET_\(role.uppercased())_PASSWORD"
            )
        }
        settings.flags = settings.options(prefix: "--")
        return try Connection(settings)
    }

    func address() throws(CLIError) -> ClusterAddress {
        if mechanism == .plain, let kafka = try connection(.kafka), kafka.access.tls == nil {
            Output.warn(
                "PLAIN sends the \(role)'s password unencrypted: use TLS, with --\(role)-cacert"
            )
        }
        var address = ClusterAddress(kafka: try port(.kafka), etcd: try port(.etcd))
        if let endpoints = context[.httpEndpoints] ?? context.endpointLists.first {
            let http: Connection = try connection(.http, at: endpoints, takesAnyPort: true)
            address.revocationsAndGroups = {
                // A token's file may have been renewed.
                try await (http.access.token == nil ? http : Connection(http.settings))
                    .revocationsAndGroups()
            }
        }
        return address
    }

    private func port(_ service: Service) throws(CLIError) -> ClusterAddress.Port? {
        guard let connection = try connection(service) else { return nil }
        let (settings, access) = (connection.settings, connection.access)
        var port = ClusterAddress.Port(connection.addresses) {
            guard access.token != nil else { return access }
            return try settings.access()
        }
        (port.mechanism, port.isOrdered) = (mechanism, isOrdered)
        port.anonymousAccess = try connection.anonymousAccess()
        if let search = searches[service] { port.currentEndpoints = { search.addresses } }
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
