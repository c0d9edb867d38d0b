import MartletAdminClient
package import MartletClient
import MartletClientCore
import MartletHost
import MartletResilience
import NIOSSL
import Synchronization

extension HTTPOptions {
    /// Runs `body` with the SDK's client of the services, and converts its errors like `withClient`.
    package func withServices<Value>(
        _ body: (ServicesClient) async throws -> Value
    ) async throws -> Value {
        let connection = try Connection(shared.settings(for: .http, endpoints: endpoints))
        try await connection.locate()
        let client = try connection.services()
        defer { client.shutdown() }
        do {
            return try await body(client)
        } catch {
            guard let failure = error as? MartletError else { throw error }
            throw await connection.explain(services: failure)
        }
    }

    /// Like `withServices`, for a command that also starts while the nodes are down.
    ///
    /// `body` gets a function that looks for the port and returns a new client, which it must shut down.
    package func withServicesOnDemand<Value>(
        _ body: (@escaping @Sendable () async throws -> ServicesClient) async throws -> Value
    ) async throws -> Value {
        let connection = try Connection(shared.settings(for: .http, endpoints: endpoints))
        do {
            return try await body {
                switch await connection.search() {
                case .found, .unknown: return try connection.services()
                case .missing(let failure): throw failure
                case .unreachable(let failure):
                    // A node that is starting or stopping has only some of its ports open.
                    let reason = "\(failure.error.failure): \(failure.error.cause)"
                    throw MartletError(.unavailable, reason, isRetryable: true)
                }
            }
        } catch {
            guard let failure = error as? MartletError else { throw error }
            throw await connection.explain(services: failure)
        }
    }
}

extension Connection {
    private static let servicesRequestTimeoutMin = Duration.seconds(30)

    /// The SDK's client for these HTTP endpoints, which the caller must shut down.
    package func services() throws -> ServicesClient {
        var configuration = ClientConfiguration(endpoints: addresses.map(\.description))
        if let tls { configuration.tls = .configuration(tls) }
        if let user = access.user {
            configuration.credentials = .password(user: user.name, password: user.password)
        } else if let first = access.token?.text {
            // The SDK asks again after a rejection. Only then is the file, which may be a pipe, read again.
            let wasAsked = Atomic(false)
            configuration.credentials = .oauth { [settings] in
                guard wasAsked.exchange(true, ordering: .relaxed) else { return OAuthToken(first) }
                return OAuthToken((try? settings.token())?.text ?? first)
            }
        }
        let timeout = Duration.seconds(min(access.timeoutSeconds, 86_400))
        configuration.timeouts.connect = timeout
        configuration.timeouts.request = max(timeout, Self.servicesRequestTimeoutMin)
        // A command reports a failure after one attempt per node.
        let attempts = addresses.count
        configuration.resilience = Resilience { Retry(maxAttempts: attempts) }
        return try ServicesClient(configuration: configuration, firstEndpoint: 0) { addresses }
    }

    package func explain(services error: MartletError) async -> any Error {
        switch error.cause as? ServiceFailure {
        case .unreachable(let failures): return await explain(AdminError.unreachable(failures))
        case .connectionLost: return error.code == .timedOut ? timedOut : connectionLost
        case .credentialsNeedTLS(let node):
            return await explain(AdminError.credentialsNeedTLS(node))
        case .loginRequired(let node): return await explain(AdminError.loginRequired(node))
        case .notServed(let node, let status):
            return await explain(AdminError.notAdminAPI(node, status: UInt(status)))
        case .disabled(let message):
            return await explain(AdminError.rejected(.notSecured, message: message))
        case .rejected(let response, _, let message):
            let details = try? response.decode(ErrorDetails.self)
            // With several nodes, an earlier attempt may have had another outcome.
            let isRefused = details?.outcome == "not_executed" && addresses.count == 1
            let known = details?.reason.flatMap(AdminError.Code.init) ?? Self.code(of: error)
            let code = error.isOutcomeUnknown && !isRefused ? .outcomeUnknown : known
            return await explain(AdminError.rejected(code, message: message))
        case nil:
            if error.code == .invalidResponse { return invalidResponse(error.message) }
            return await explain(AdminError.rejected(Self.code(of: error), message: error.message))
        }
    }

    private struct ErrorDetails: Decodable {
        let reason, outcome: String?
    }

    private static func code(of error: MartletError) -> AdminError.Code {
        switch error.code {
        case .unauthenticated: .unauthenticated
        case .permissionDenied: .forbidden
        case .resourceExhausted: .throttled
        case .unavailable: .unavailable
        case .timedOut: .timeout
        default: .other
        }
    }
}
