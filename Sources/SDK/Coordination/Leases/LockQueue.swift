internal import MartletModel
internal import MartletResilience

/// The contenders for a lock or an election, in the format of etcd's `concurrency` package.
///
/// Each contender has the key `name/<lease in hexadecimal>`. The key with the lowest create revision is
/// the holder's, and each of the others watches the key before its own.
struct LockQueue: Sendable {
    private let channel: CoordinationChannel
    private let name: String
    private let contenders: KeyRange<String>

    init(_ channel: CoordinationChannel, name: String) {
        self.channel = channel
        self.name = name
        contenders = KeyRange(prefix: name + "/", codec: .string)
    }

    /// Reads the holder's key.
    var holderRequest: RangeRequest {
        var request = RangeRequest(contenders, pageSize: 1)
        (request.sortTarget, request.sortOrder) = (.create, .ascend)
        return request
    }

    /// Joins the queue, waits for the lock, and runs `body` until it ends or the lock is lost.
    func hold<Result: Sendable>(
        value: String,
        timeToLive: Duration,
        acquireTimeout: Duration?,
        _ body: @escaping @Sendable (DistributedLock) async throws -> Result
    ) async throws -> Result {
        guard !name.isEmpty else {
            throw MartletError(.invalidArgument, "a lock or an election needs a name")
        }
        return try await LeaseKeeper(channel: channel).withLease(timeToLive: timeToLive) { lease in
            let (lock, isHolder) = try await join(with: lease, value: value)
            let watchOwnKey: @Sendable () async throws -> Void = {
                let created = lock.fencingToken
                try await waitForDeletion(of: lock.key.slice, createdAt: created, after: created)
                throw lease.lose("the key '\(lock.key.name)' was deleted")
            }
            return try await supervise(by: [watchOwnKey]) {
                if !isHolder { try await acquire(lock, within: acquireTimeout) }
                guard lease.isValid else { throw lease.lose("it was not renewed in time") }
                try Task.checkCancellation()
                return try await body(lock)
            }
        }
    }

    /// Creates the contender's key; a repeated request finds the key and keeps its place.
    private func join(
        with lease: Lease,
        value: String
    ) async throws -> (DistributedLock, isHolder: Bool) {
        let key = contenders[lease.id.description]
        let holder = holderRequest
        let reads: [KeyTransaction.Operation] = [.get(key), .init(request: .requestRange(holder))]
        let entry = try KeyTransaction()
            .when(.missing(key))
            .then([.put(key, value, lease: lease.id)] + reads)
            .otherwise(reads)
        let result: KeyTransactionResult
        do {
            result = try await channel.commit(entry, .idempotentWrite)
        } catch {
            guard (error as? MartletError)?.code == .notFound else { throw error }
            throw lease.lose("it ended before the lock was requested")
        }
        guard let own = try result.pairs(key: key.slice, end: .empty).first else {
            throw MartletError(.invalidResponse, "the transaction did not return the lock's key")
        }
        let first = try result.pairs(key: holder.key, end: holder.rangeEnd).first
        let lock = DistributedLock(key: key, fencingToken: own.createRevision, lease: lease)
        return (lock, first?.key == own.key)
    }

    private func acquire(_ lock: DistributedLock, within timeout: Duration?) async throws {
        guard let timeout else { return try await waitForTurn(of: lock) }
        let failure = MartletError(.lockUnavailable, "lock '\(name)' is held", isRetryable: true)
        guard timeout > .zero else { throw failure }
        let expire: @Sendable () async throws -> Void = {
            try await channel.clock.sleep(for: timeout)
            throw failure
        }
        try await supervise(by: [expire]) { try await waitForTurn(of: lock) }
    }

    /// Waits for all earlier contenders, with plain reads: etcd 3.5.1 crashes if a read-only
    /// transaction is cancelled.
    private func waitForTurn(of lock: DistributedLock) async throws {
        var request = holderRequest
        request.sortOrder = .descend
        request.maxCreateRevision = lock.fencingToken - 1
        while true {
            let response = try await Retry.whileRetryable { try await channel.range(request) }
            guard let predecessor = response.kvs.first else { break }
            try await waitForDeletion(
                of: predecessor.key,
                createdAt: predecessor.createRevision,
                after: response.header?.revision ?? predecessor.createRevision
            )
        }
        let read = RangeRequest(key: lock.key.slice, keysOnly: true)
        let own = try await Retry.whileRetryable { try await channel.range(read) }
        guard own.kvs.first?.createRevision == lock.fencingToken else {
            throw lock.lease.lose("the key '\(lock.key.name)' was deleted")
        }
    }

    /// Returns once a key that existed at `revision` has been deleted.
    private func waitForDeletion(
        of key: ByteSlice,
        createdAt createRevision: Int64,
        after revision: Int64
    ) async throws {
        var revision = revision
        while true {
            let request = WatchCreateRequest(key: key, startRevision: revision, filters: [.noPut])
            var feed = WatchFeed(channel, request, after: revision)
            do {
                _ = try await feed.nextEvents()
                return
            } catch {
                guard (error as? MartletError)?.code == .compacted else { throw error }
            }
            let read = RangeRequest(key: key, keysOnly: true)
            let response = try await Retry.whileRetryable { try await channel.range(read) }
            guard response.kvs.first?.createRevision == createRevision else { return }
            revision = response.header?.revision ?? revision
        }
    }
}
