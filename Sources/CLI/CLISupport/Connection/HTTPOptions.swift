package import ArgumentParser
package import MartletAdminClient
import MartletClientCore
import MartletHost
import NIOSSL

/// The connection options of commands that use the admin API.
package struct HTTPOptions: ParsableArguments {
    package init() {}

    @Option(help: Service.http.endpointsHelp)
    package var endpoints: [String] = []

    @OptionGroup package var shared: ConnectionOptions

    /// Runs `body` with a client, and converts its errors to messages and exit codes.
    package func withClient(_ body: (AdminClient) async throws -> Void) async throws {
        let connection = try Connection(shared.settings(for: .http, endpoints: endpoints))
        try await connection.locate()
        do {
            try await AdminClient.with(connection.adminConfiguration) { try await body($0) }
        } catch {
            guard let failure = error as? AdminError else { throw error }
            throw await connection.explain(failure)
        }
    }
}

extension Connection {
    fileprivate var adminConfiguration: AdminClient.Configuration {
        var configuration = AdminClient.Configuration(
            endpoints: addresses,
            tls: tls,
            credentials: access.user.map { .password(user: $0.name, password: $0.password) }
                ?? access.token.map { .token($0.text) }
        )
        configuration.connectTimeout = .seconds(access.timeoutSeconds)
        configuration.requestTimeout = max(
            configuration.requestTimeout,
            configuration.connectTimeout
        )
        return configuration
    }

    /// The tenant's revocations and group members, as text.
    package func revocationsAndGroups() async throws -> Set<String> {
        let ports: PortSearch = await search()
        guard case .found = ports else {
            throw ports.failure?.error
                ?? CLIError(
                    failure: "cannot find the admin API",
                    cause: "no node has named its HTTP port",
                    fix: "add --http-endpoints to the context"
                )
        }
        do {
            return try await AdminClient.with(adminConfiguration) { client in
                let revoked: [String] = try await client.revocations(tenant: nil).map {
                    "the revocation of \($0.id)"
                }
                let members: [String] = try await client.userGroups(tenant: nil).flatMap { group in
                    group.members.map { "member \($0) of group \(group.name)" }
                }
                return Set(revoked + members)
            }
        } catch AdminError.rejected(.notFound, _) {
            // The release has neither.
            return []
        }
    }
}
