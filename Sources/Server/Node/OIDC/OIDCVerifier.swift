internal import FoundationEssentials
internal import MartletController
public import MartletNodeRuntime
public import MartletNodeSettings
public import NIOSSL
internal import Synchronization

/// Verifies the JWTs of one OpenID Connect provider against its published keys.
public final class OIDCVerifier: TokenVerifier {
    private let settings: OIDCSettings
    private let store: KeyStore
    private let refresher: Task<Void, Never>
    private let pendingCount = Atomic(0)

    /// Loads the keys, and reloads them for as long as the verifier exists.
    ///
    /// An unusable file is an error. A server is contacted in the background, so that a node starts while
    /// its provider is down. `authorities` replace the system's CAs for that server.
    public static func start(
        _ settings: OIDCSettings,
        authorities: [NIOSSLCertificate]?,
        log: Log
    ) async throws(CLIError) -> OIDCVerifier {
        let source = try KeySetSource(settings, authorities: authorities)
        let store = KeyStore(label: source.label, log: log) { () async throws(KeySetError) in
            try await source.read()
        }
        if case .file(let path) = settings.keySource,
            let failure = await store.load(logsFailure: false)
        {
            throw CLIError(
                failure: "cannot use --oidc-jwks \(path)",
                cause: failure.reason,
                fix:
                    "pass the document at the provider's jwks_uri, as a file or by its https:// URL"
            )
        }
        return OIDCVerifier(settings, store: store)
    }

    init(_ settings: OIDCSettings, store: KeyStore) {
        self.settings = settings
        self.store = store
        refresher = Task {
            if case .url = settings.keySource { await store.load() }
            while (try? await Task.sleep(for: .nanoseconds(settings.refreshNanoseconds))) != nil {
                await store.load()
            }
        }
    }

    deinit { refresher.cancel() }

    /// Why the latest load of the issuer's keys gave none; nil if it did.
    public func keyProblem() async -> String? { await store.problem }

    public func verify(
        _ token: String,
        completion: @escaping @Sendable (Result<VerifiedToken, TokenError>) -> Void
    ) {
        guard pendingCount.add(1, ordering: .relaxed).newValue <= OIDCLimits.pendingTokensMax else {
            pendingCount.subtract(1, ordering: .relaxed)
            return completion(.failure(.unavailable))
        }
        Task {
            let result = await self.result(for: token)
            self.pendingCount.subtract(1, ordering: .relaxed)
            completion(result)
        }
    }

    private func result(for token: String) async -> Result<VerifiedToken, TokenError> {
        do throws(TokenError) {
            let claims = try await signedClaims(of: token)
            var verified = try claims.accept(under: settings, at: Date().timeIntervalSince1970)
            // The signature is left out, because a holder can encode it in other ways that are also valid.
            let signed = token.utf8.split(separator: UInt8(ascii: ".")).prefix(2).joined()
            verified.id = CredentialID(
                .token,
                expiresAt: verified.expiresAt,
                hashing: Array(signed)
            )
            return .success(verified)
        } catch {
            return .failure(error)
        }
    }

    private func signedClaims(of token: String) async throws(TokenError) -> TokenClaims {
        let token = try SignedToken(token)
        let header = token.header
        var keys = await store.keys.candidates(id: header.kid, algorithm: header.alg)
        if keys.isEmpty {
            guard let reloaded = await store.reloaded() else { throw .unavailable }
            keys = reloaded.candidates(id: header.kid, algorithm: header.alg)
        }
        guard !keys.isEmpty else {
            throw .invalid(reason: "the issuer has no key for the token's key ID and algorithm")
        }
        return try token.claims(signedByOneOf: keys.prefix(OIDCLimits.keysPerTokenMax))
    }
}
