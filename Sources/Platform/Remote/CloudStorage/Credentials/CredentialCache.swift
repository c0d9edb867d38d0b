internal import FoundationEssentials
internal import MartletHost

/// Holds the current credentials, and renews them in the background before they expire.
actor CredentialCache {
    private struct Entry {
        var credentials: Credentials
        var renewal: Date
        var expiry = Date.distantFuture
    }

    private static let fileSeconds: TimeInterval = 60

    /// The pause after a failed renewal, while the old credentials are still valid.
    private static let retrySeconds: TimeInterval = 10

    private let source: CredentialSource
    private let timeout: Duration
    private let now: @Sendable () -> Date
    private var entry: Entry?
    private var renewal: Task<Result<Credentials, ObjectStoreError>, Never>?

    init(
        source: CredentialSource,
        timeout: Duration,
        now: @escaping @Sendable () -> Date
    ) {
        self.source = source
        self.timeout = timeout
        self.now = now
        entry =
            switch source {
            case .variables(let credentials):
                Entry(credentials: credentials, renewal: .distantFuture)
            case .file(_, _, let initial):
                Entry(credentials: initial, renewal: now() + Self.fileSeconds)
            case .service: nil
            }
    }

    func current() async throws(ObjectStoreError) -> Credentials {
        guard let entry, now() < entry.expiry else { return try await startRenewal().value.get() }
        if now() >= entry.renewal { startRenewal() }
        return entry.credentials
    }

    /// Returns whether there are now other credentials than those that the server rejected.
    func replace(rejected: Credentials) async -> Bool {
        guard entry?.credentials == rejected else { return true }
        return (try? await startRenewal().value.get()) ?? rejected != rejected
    }

    /// Concurrent callers share one renewal.
    @discardableResult
    private func startRenewal() -> Task<Result<Credentials, ObjectStoreError>, Never> {
        let task = renewal ?? Task { await renew() }
        renewal = task
        return task
    }

    private func renew() async -> Result<Credentials, ObjectStoreError> {
        defer { renewal = nil }
        do {
            let fresh = try await load()
            entry = fresh
            return .success(fresh.credentials)
        } catch {
            entry?.renewal = now() + Self.retrySeconds
            return .failure(error)
        }
    }

    private func load() async throws(ObjectStoreError) -> Entry {
        switch source {
        case .variables(let credentials):
            return Entry(credentials: credentials, renewal: .distantFuture)
        case .file(let path, let format, let initial):
            // A pipe can be read only once, and a file may be half written.
            let fresh =
                try? TextFile.isSpecial(path)
                ? nil : format.credentials(in: TextFile.read(path), of: path)
            let credentials = fresh ?? entry?.credentials ?? initial
            return Entry(credentials: credentials, renewal: now() + Self.fileSeconds)
        case .service(let issuer, let transport):
            return temporary(try await issuer.issue(over: transport, timeout: timeout))
        }
    }

    private func temporary(_ grant: (credentials: Credentials, expiry: Date)) -> Entry {
        let start = now()
        // During an outage, EC2 serves credentials that stay valid after their stated expiry.
        let lifetime = max(grant.expiry.timeIntervalSince(start), 2 * Self.retrySeconds)
        return Entry(
            credentials: grant.credentials,
            renewal: start + lifetime / 2,
            expiry: start + lifetime * 0.9
        )
    }
}
