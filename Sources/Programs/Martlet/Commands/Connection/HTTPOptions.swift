import ArgumentParser
import AsyncHTTPClient
import MartletClientCore
import MartletNodeSettings
import NIOCore
import NIOPosix

/// The connection options of commands that use the admin API.
struct HTTPOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "The HTTP endpoints, tried in order. Repeatable. (default: 127.0.0.1:8080)",
            valueName: "host:port,..."
        )
    )
    var endpoints: [String] = []

    @OptionGroup var shared: ConnectionOptions

    /// Runs `body` with a client of the first node that answers.
    func withClient(_ body: (AdminClient) async throws -> Void) async throws {
        let connection = try Connection(shared.settings(for: .http, endpoints: endpoints))
        // A redirect would send the credentials to a server that nobody named.
        var configuration = HTTPClient.Configuration(
            tlsConfiguration: try connection.settings.tls.configuration(protocols: []),
            redirectConfiguration: .disallow
        )
        configuration.connectionPool.retryConnectionEstablishment = false
        configuration.timeout.connect = .seconds(connection.access.timeoutSeconds)
        configuration.httpVersion = .http1Only
        let http = HTTPClient(
            eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
            configuration: configuration
        )
        do {
            try await body(AdminClient.connect(connection, with: http))
            try? await http.shutdown()
        } catch {
            try? await http.shutdown()
            throw error
        }
    }
}
