internal import MartletEtcdWire
internal import MartletModel
internal import MartletResilience

extension CoordinationClient {
    private static let updateAttemptsMax = 100
    private static let updateBackoff = Backoff.exponential(
        initial: .milliseconds(2),
        maximum: .milliseconds(250)
    )

    /// Runs a transaction.
    ///
    /// - Parameter transaction: The conditions and operations.
    /// - Returns: Which branch ran and what it read. A condition that does not hold is not an error.
    /// - Throws: ``MartletError``; see ``MartletError/isOutcomeUnknown``.
    public func commit(_ transaction: KeyTransaction) async throws -> KeyTransactionResult {
        try await channel.commit(transaction, transaction.request.isReadOnly ? .read : .write)
    }

    /// Stores a value unless the key exists.
    ///
    /// - Parameters:
    ///   - key: The key.
    ///   - value: Its first value.
    ///   - lease: The lease whose end deletes the key.
    /// - Returns: Whether the key was created.
    /// - Throws: ``MartletError``; see ``MartletError/isOutcomeUnknown``.
    public func create<Value>(
        _ key: Key<Value>,
        _ value: Value,
        lease: LeaseID? = nil
    ) async throws -> Bool {
        let creation = try KeyTransaction().when(.missing(key)).then(.put(key, value, lease: lease))
        return try await commit(creation).succeeded
    }

    /// Changes a key by compare-and-swap, and starts over if another writer came first.
    ///
    /// The key keeps its lease.
    ///
    /// - Parameters:
    ///   - key: The key.
    ///   - transform: Maps the current value to the new one, where nil stands for a missing key. It may
    ///     be called several times.
    /// - Returns: The value that was stored.
    /// - Throws: The errors of `transform`, and ``MartletError``, with the code `contention` after 100
    ///   lost races.
    @discardableResult
    public func update<Value>(
        _ key: Key<Value>,
        _ transform: (Value?) async throws -> Value?
    ) async throws -> Value? {
        for attempt in 1...Self.updateAttemptsMax {
            let entry = try await get(key)
            let value = try await transform(entry?.value)
            let write: KeyTransaction.Operation =
                try value.map { try .put(key, $0, lease: entry?.lease) } ?? .delete(key)
            let swap = KeyTransaction()
                .when(.modRevision(of: key, .equal, entry?.modRevision ?? 0))
                .then(write)
            if try await commit(swap).succeeded { return value }
            try await channel.pause(afterFailures: attempt, Self.updateBackoff)
        }
        throw MartletError(
            .contention,
            "key '\(key.name)' changed during each of \(Self.updateAttemptsMax) attempts to update it",
            isRetryable: true
        )
    }
}

extension CoordinationChannel {
    func commit(
        _ transaction: KeyTransaction,
        _ effect: Effect
    ) async throws -> KeyTransactionResult {
        let response: TxnResponse = try await call("txn", .txn, transaction.request, effect)
        return KeyTransactionResult(transaction.request, response)
    }
}
