internal import MartletNodeRuntime

/// The issuer's current keys; a failed load keeps the previous ones.
actor KeyStore {
    private(set) var keys = KeySet()

    private let label: String
    private let read: @Sendable () async throws(KeySetError) -> String
    private let log: Log
    private let reloadInterval: Duration

    /// The text that `keys` came from, and why the latest load failed, if it did.
    private var text: String?
    private var failure: KeySetError?

    /// The latest load; each waits for its predecessor, so an old key set never replaces a newer one.
    private var lastLoad: Task<KeySetError?, Never>?

    /// The load that tokens with unknown key IDs are waiting for, until it starts.
    private var requestedLoad: Task<KeySetError?, Never>?
    private var nextRequestTime = ContinuousClock.now
    private var waitingCount = 0

    init(
        label: String,
        log: Log,
        reloadInterval: Duration = OIDCLimits.reloadInterval,
        read: @escaping @Sendable () async throws(KeySetError) -> String
    ) {
        self.label = label
        self.log = log
        self.reloadInterval = reloadInterval
        self.read = read
    }

    var problem: String? {
        failure?.reason ?? (text != nil && keys.keys.isEmpty ? "the set has no usable key" : nil)
    }

    /// Loads the key set, and returns the reason if that fails.
    @discardableResult
    func load(logsFailure: Bool = true) async -> KeySetError? {
        let load = Task { [lastLoad] in
            _ = await lastLoad?.value
            return await replaceKeys(logsFailure: logsFailure)
        }
        lastLoad = load
        return await load.value
    }

    /// Returns the keys of a load that starts after this call; nil if it fails or too many tokens wait.
    ///
    /// Anyone can send an unknown key ID, so such loads are spaced out. A token waits for the next one and is
    /// not rejected early, because Kafka clients treat a rejection as fatal.
    func reloaded() async -> KeySet? {
        guard waitingCount < OIDCLimits.waitingTokensMax else { return nil }
        waitingCount += 1
        defer { waitingCount -= 1 }
        let request = requestedLoad ?? Task { await loadWhenAllowed() }
        requestedLoad = request
        return await request.value == nil ? keys : nil
    }

    private func loadWhenAllowed() async -> KeySetError? {
        try? await Task.sleep(until: nextRequestTime)
        // Otherwise loads would queue up behind a slow server.
        _ = await lastLoad?.value
        nextRequestTime = .now + reloadInterval
        requestedLoad = nil
        return await load()
    }

    private func replaceKeys(logsFailure: Bool) async -> KeySetError? {
        do throws(KeySetError) {
            let fresh = try await read()
            guard text?.utf8.elementsEqual(fresh.utf8) != true || failure != nil else { return nil }
            keys = try await KeySet(json: fresh)
            (text, failure) = (fresh, nil)
        } catch {
            if logsFailure, error != failure {
                let message = "cannot load the OIDC keys; the previous ones stay in use"
                tell(.warn, message, .text("reason", error.reason))
            }
            failure = error
            return error
        }
        let ids = Set(keys.keys.map { $0.id ?? "" })
        if ids.isEmpty {
            let reason = "it has no RSA key of at least 2048 bits, ECDSA key or Ed25519 key"
            tell(.warn, "the OIDC key set accepts no token", .text("reason", reason))
        } else {
            tell(.info, "loaded the OIDC keys", .number("keys", UInt64(ids.count)))
        }
        return nil
    }

    private func tell(_ level: LogLevel, _ message: String, _ field: LogRecord.Field) {
        log.tell(LogRecord(level, message, [.text("source", label), field]))
    }
}
