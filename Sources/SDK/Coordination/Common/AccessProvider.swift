internal import Logging
package import MartletClientCore
internal import NIOSSL
internal import Synchronization

/// Validates a configuration, and supplies the current TLS context and credentials for connections.
package final class AccessProvider: Sendable {
    /// How old a TLS context may be before a new connection reads the files again.
    private static let tlsReloadInterval = Duration.seconds(10)

    /// The part of a token's lifetime after which it is replaced.
    private static let refreshFraction = 0.8

    /// The pause between attempts to replace a token that is still valid.
    private static let refreshRetryInterval = Duration.seconds(1)

    private struct CachedToken {
        var value: String
        var refreshAt: ContinuousClock.Instant?
        var expiresAt: ContinuousClock.Instant?
    }

    /// The configured endpoints, at least one.
    package let endpoints: [Endpoint]

    private let configuration: ClientConfiguration
    private let tls: ClientTLS?
    private let protocols: [String]
    private let context: Mutex<(value: NIOSSLContext?, loaded: ContinuousClock.Instant)>
    private let token = Mutex<CachedToken?>(nil)
    private let refreshLock = AsyncLock()

    /// Validates `configuration`; `protocols` are for ALPN: `["h2"]` for etcd, none for Kafka.
    package init(_ configuration: ClientConfiguration, protocols: [String]) throws(MartletError) {
        func invalid(_ message: String) -> MartletError { .init(.invalidConfiguration, message) }
        guard !configuration.endpoints.isEmpty else { throw invalid("no endpoints are configured") }
        let timeouts = configuration.timeouts
        let allowed = Duration.milliseconds(1)...Duration.seconds(86_400)
        guard allowed.contains(timeouts.connect), allowed.contains(timeouts.request) else {
            throw invalid("timeouts must be between 1 millisecond and 1 day")
        }
        let hasHTTPS = configuration.endpoints.contains { $0.hasPrefix("https://") }
        let tls = configuration.tls ?? (hasHTTPS ? ClientTLS.systemRoots : nil)
        guard tls == nil || !configuration.endpoints.contains(where: { $0.hasPrefix("http://") })
        else { throw invalid("an http:// endpoint cannot be used with TLS: use https://") }
        if case .clientCertificate = configuration.credentials?.method, tls?.hasCertificate != true
        {
            throw invalid("client certificate credentials need a certificate in the TLS settings")
        }
        endpoints = try configuration.endpoints.map(Self.parse)
        context = Mutex((try tls?.makeContext(protocols: protocols), .now))
        self.configuration = configuration
        self.tls = tls
        self.protocols = protocols
    }

    /// What a new connection needs, with the connect timeout; may call the OAuth token provider.
    package func access() async throws -> ClientAccess {
        let token = try await bearerToken()
        return ClientAccess(
            timeoutSeconds: configuration.timeouts.connect.secondsRoundedUp,
            tls: currentContext(),
            user: user,
            token: token
        )
    }

    /// The user and password, or nil for other credentials.
    package var user: ClientAccess.User? {
        guard case .password(let name, let password) = configuration.credentials?.method else {
            return nil
        }
        return ClientAccess.User(name: name, password: password)
    }

    /// The current OAuth token, or nil for other credentials.
    package func bearerToken() async throws -> ClientAccess.BearerToken? {
        guard case .oauth(let provider) = configuration.credentials?.method else { return nil }
        if let fresh = freshToken() { return fresh }
        return try await refreshLock.withLock {
            if let fresh = freshToken() { return fresh }
            return ClientAccess.BearerToken(try await refresh(provider))
        }
    }

    /// Discards a token that the server rejected, unless it has been replaced already.
    package func invalidate(_ rejected: ClientAccess.BearerToken) {
        token.withLock { if $0?.value == rejected.text { $0 = nil } }
    }

    private func freshToken() -> ClientAccess.BearerToken? {
        guard let cached = token.withLock({ $0 }) else { return nil }
        if let refreshAt = cached.refreshAt, refreshAt <= .now { return nil }
        return ClientAccess.BearerToken(cached.value)
    }

    private func refresh(_ provider: @Sendable () async throws -> OAuthToken) async throws -> String
    {
        let start = ContinuousClock.now
        do {
            var new = try await provider()
            // A token that is read from a file usually ends with a newline.
            while new.value.last?.isWhitespace == true { new.value.removeLast() }
            guard new.value.isHeaderValue else {
                throw MartletError(.unauthenticated, "the OAuth token is empty or not ASCII text")
            }
            let cached = CachedToken(
                value: new.value,
                refreshAt: new.expiresIn.map { start + $0 * Self.refreshFraction },
                expiresAt: new.expiresIn.map { start + $0 }
            )
            token.withLock { $0 = cached }
            return new.value
        } catch {
            try Task.checkCancellation()
            let stillValid: String? = token.withLock { cached in
                guard let expiresAt = cached?.expiresAt, expiresAt > .now else { return nil }
                cached?.refreshAt = min(expiresAt, .now + Self.refreshRetryInterval)
                return cached?.value
            }
            if let stillValid { return stillValid }
            if let error = error as? MartletError { throw error }
            // The provider's own message may quote a secret.
            let message = "the OAuth token provider failed with \(type(of: error))"
            throw MartletError(.unauthenticated, message, isRetryable: true, cause: error)
        }
    }

    private func currentContext() -> NIOSSLContext? {
        context.withLock { context in
            guard let tls, case .files = tls.source,
                context.loaded + Self.tlsReloadInterval < .now
            else { return context.value }
            context.loaded = .now
            do {
                context.value = try tls.makeContext(protocols: protocols)
            } catch {
                configuration.logger.warning(
                    "keeping the previous TLS files",
                    metadata: ["error": "\(error)"]
                )
            }
            return context.value
        }
    }

    private static func parse(_ text: String) throws(MartletError) -> Endpoint {
        guard !text.contains("@") else {
            throw MartletError(.invalidConfiguration, "an endpoint must not contain credentials")
        }
        let pattern = /(?:https?:\/\/)?(?:\[([0-9A-Fa-f:.]+)\]|([^\s:\/\[\],]+)):([0-9]{1,5})\/?/
        guard let match = text.wholeMatch(of: pattern), let host = match.1 ?? match.2,
            let port = Int(match.3), (1...65_535).contains(port)
        else {
            let message = "invalid endpoint '\(text)': expected host:port, such as localhost:2379"
            throw MartletError(.invalidConfiguration, message)
        }
        return Endpoint(host: String(host), port: port)
    }
}

extension String {
    /// Whether the text is non-empty printable ASCII without spaces.
    package var isHeaderValue: Bool { !isEmpty && utf8.allSatisfy { (0x21...0x7e).contains($0) } }
}
