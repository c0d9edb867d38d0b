internal import MartletModel

extension CoordinationClient {
    /// Runs `body` while holding a lock, which contenders get in the order in which they asked.
    ///
    /// The lock excludes `etcdctl lock` and etcd's `concurrency.Mutex` of the same name. It is not
    /// reentrant. If its key is deleted, or its lease cannot be renewed, `body` is cancelled.
    /// If the calling task is cancelled, the lock is held until `body` has ended.
    ///
    /// A paused process can resume after it has lost the lock. Guard writes with the transaction
    /// condition `.holding(lock)`, or with ``DistributedLock/fencingToken`` in other systems.
    ///
    /// - Parameters:
    ///   - name: The lock's name. No other key may start with it and a slash.
    ///   - timeToLive: How long the lock outlives a crash of this process.
    ///   - acquireTimeout: How long to wait for other holders; nil for no limit, zero not to wait.
    ///   - body: The critical section, which must stop when it is cancelled.
    /// - Returns: The result of `body`.
    /// - Throws: The errors of `body`, and ``MartletError``, with the code `lockUnavailable` after the
    ///   timeout or `leaseLost` if the lock did not last until `body` ended.
    public func withLock<Result: Sendable>(
        _ name: String,
        timeToLive: Duration = .seconds(15),
        acquireTimeout: Duration? = nil,
        _ body: @escaping @Sendable (DistributedLock) async throws -> Result
    ) async throws -> Result {
        try await LockQueue(channel, name: name)
            .hold(value: "", timeToLive: timeToLive, acquireTimeout: acquireTimeout, body)
    }

    /// Campaigns in an election, runs `body` as its leader, and resigns afterwards.
    ///
    /// The election is shared with `etcdctl elect` and etcd's `concurrency.Election`. If the leadership
    /// is lost, `body` is cancelled; call this method again to rejoin.
    ///
    /// - Parameters:
    ///   - election: The election's name. No other key may start with it and a slash.
    ///   - value: What observers see while this process leads, such as its address.
    ///   - timeToLive: How long the leadership outlives a crash of this process.
    ///   - body: The leader's work, which must stop when it is cancelled.
    /// - Returns: The result of `body`.
    /// - Throws: The errors of `body`, and ``MartletError``, with the code `leaseLost` if the lease ended
    ///   while waiting or leading.
    public func withLeadership<Result: Sendable>(
        of election: String,
        value: String = "",
        timeToLive: Duration = .seconds(15),
        _ body: @escaping @Sendable (Leadership) async throws -> Result
    ) async throws -> Result {
        let channel = channel
        return try await LockQueue(channel, name: election)
            .hold(value: value, timeToLive: timeToLive, acquireTimeout: nil) { lock in
                try await body(Leadership(lock: lock, channel: channel))
            }
    }

    /// Reads the leader of an election.
    ///
    /// - Parameter election: The election's name.
    /// - Returns: The leader, or nil if there are no candidates.
    /// - Throws: ``MartletError`` if the read fails.
    public func leader(of election: String) async throws -> ElectionLeader? {
        let request = LockQueue(channel, name: election).holderRequest
        return try await channel.range(request).kvs.first.map(ElectionLeader.init)
    }

    /// Follows the leader of an election, starting with the current one.
    ///
    /// - Parameter election: The election's name.
    /// - Returns: The leader after each change, or nil while there are no candidates.
    public func observeLeader(of election: String) -> LatestValues<ElectionLeader?> {
        let request = LockQueue(channel, name: election).holderRequest
        return LatestValues(channel: channel, read: request) { pair, _ in
            pair.map(ElectionLeader.init)
        }
    }
}
