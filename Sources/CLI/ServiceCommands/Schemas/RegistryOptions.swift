import ArgumentParser
import MartletCLISupport
import MartletClient
import MartletClientCore
import MartletHost
import MartletQuery

/// The registry's address, for commands that read from another port and decode by schema.
struct RegistryOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "The HTTP endpoints of the schema registry. Repeatable. (default: the cluster's own)",
            valueName: "host:port,..."
        )
    )
    var registry: [String] = []

    /// Runs `body` with a decoder, which connects at the first record that has a schema ID.
    ///
    /// It reuses the login of `other`, so that the user is not asked for the password twice.
    func withDecoder<Value>(
        _ shared: ConnectionOptions,
        beside other: Connection,
        _ body: (RecordDecoder) async throws -> Value
    ) async throws -> Value {
        let connection = try await connection(shared, beside: other)
        let client = try connection.services()
        defer { client.shutdown() }
        do {
            return try await body(RecordDecoder(client.schemas))
        } catch {
            guard let failure = error as? MartletError, failure.cause is ServiceFailure else {
                throw error
            }
            let mapped = await connection.explain(services: failure)
            guard var explained = mapped as? CommandFailure else { throw mapped }
            explained.error.failure = "schema registry: " + explained.error.failure
            explained.error.fix = explained.error.fix.replacing("--endpoints", with: "--registry")
            throw explained
        }
    }

    private func connection(
        _ shared: ConnectionOptions,
        beside other: Connection
    ) async throws -> Connection {
        guard !registry.isEmpty else { return try await Self.ownRegistry(beside: other) }
        // As for --endpoints, a context's login goes only to the context's own endpoints.
        let settings = try shared.settings(for: .http, endpoints: registry)
        if let note = settings.note {
            Output.note(note.replacing("--endpoints", with: "--registry"))
        }
        _ = try EndpointList.parse(
            settings.endpoints,
            of: .http,
            option: "--registry",
            hasTLS: settings.tls.isEnabled
        )
        let isSameUser = settings.user != nil && settings.user == other.settings.user
        let connection = try Connection(settings, access: isSameUser ? other.access : nil)
        _ = await connection.search()
        return connection
    }

    private static func ownRegistry(beside other: Connection) async throws -> Connection {
        var settings = ConnectionSettings(
            service: .http,
            timeoutSeconds: other.settings.timeoutSeconds
        )
        (settings.tls, settings.user) = (other.settings.tls, other.settings.user)
        (settings.password, settings.tokenFile) = (
            other.settings.password, other.settings.tokenFile
        )
        if case .context(let name) = other.settings.origin,
            let saved = try ContextStore().select(name)?[.httpEndpoints]
        {
            (settings.endpoints, settings.origin) = (saved, .context(name))
            return try Connection(settings, access: other.access)
        }
        (settings.endpoints, settings.origin) = (other.settings.endpoints, .flag)
        settings.takesAnyPort = true
        let connection = try Connection(settings, access: other.access)
        // A failed search is reported only if a record needs the registry.
        guard case .unknown = await connection.search() else { return connection }
        let port = Service.http.defaultPort
        let addresses = other.addresses.map { "\(Endpoint(host: $0.host, port: port))" }
        settings.endpoints = Set(addresses).sorted().joined(separator: ",")
        return try Connection(settings, access: other.access)
    }
}
