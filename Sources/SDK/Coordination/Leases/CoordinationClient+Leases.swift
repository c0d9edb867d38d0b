internal import MartletEtcdWire
internal import MartletModel

extension CoordinationClient {
    /// Runs `body` with a lease that is kept alive, and revokes the lease afterwards.
    ///
    /// If the lease ends, or 90% of its time to live pass without a renewal, `body` is cancelled.
    /// If the calling task is cancelled, the lease is renewed until `body` has ended.
    ///
    /// - Parameters:
    ///   - timeToLive: How long the lease's keys outlive a crash of this process. It is rounded up to
    ///     whole seconds and to the server's minimum.
    ///   - body: Uses the lease, and must stop when it is cancelled.
    /// - Returns: The result of `body`.
    /// - Throws: The errors of `body`, and ``MartletError``, with the code `leaseLost` if the lease did
    ///   not last until `body` ended.
    public func withLease<Result: Sendable>(
        timeToLive: Duration = .seconds(15),
        _ body: @escaping @Sendable (Lease) async throws -> Result
    ) async throws -> Result {
        try await LeaseKeeper(channel: channel).withLease(timeToLive: timeToLive, body)
    }

    /// Creates a lease that the client does not renew, for keys that should expire.
    ///
    /// - Parameter timeToLive: The lease's lifetime, which is rounded up to whole seconds and to the
    ///   server's minimum.
    /// - Returns: The lease's identifier.
    /// - Throws: ``MartletError`` if the request fails.
    public func grantLease(timeToLive: Duration) async throws -> LeaseID {
        try await LeaseKeeper(channel: channel).grant(timeToLive: timeToLive).id
    }

    /// Restarts a lease's time to live.
    ///
    /// - Parameter lease: The lease.
    /// - Throws: ``MartletError``, with the code `leaseLost` if the lease has ended.
    public func renewLease(_ lease: LeaseID) async throws {
        _ = try await LeaseKeeper(channel: channel).renew(lease)
    }

    /// Ends a lease and deletes its keys; a lease that has ended already is not an error.
    ///
    /// - Parameter lease: The lease.
    /// - Throws: ``MartletError`` if the request fails.
    public func revokeLease(_ lease: LeaseID) async throws {
        try await LeaseKeeper(channel: channel).revoke(lease)
    }

    /// Asks how long a lease lasts without another renewal.
    ///
    /// - Parameter lease: The lease.
    /// - Returns: The remaining time in whole seconds, or nil if the lease has ended.
    /// - Throws: ``MartletError`` if the request fails.
    public func timeToLive(of lease: LeaseID) async throws -> Duration? {
        let response: LeaseTimeToLiveResponse = try await channel.call(
            "lease_time_to_live",
            .leaseTimeToLive,
            LeaseTimeToLiveRequest(id: lease.rawValue),
            .read
        )
        return response.ttl < 0 ? nil : .seconds(response.ttl)
    }
}
