internal import MartletBytes
internal import MartletCacheStore
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletKeyspaceModel
internal import MartletModel
internal import MartletNodeClient
internal import MartletSessions

/// The calls that a backed prefix makes on its keyspace.
///
/// Every write is conditional on the *fence*, the revision of one key in the keyspace. A node raises it
/// when it takes over a partition, or when the outcome of one of its own writes is unknown. A write from
/// before then can no longer succeed, however late it arrives.
struct KeyspaceCalls: Sendable {
    /// What a linearizable read found for a key.
    struct Reading: Sendable {
        /// Nil if the key is absent or has expired.
        var value: Store.Value?

        /// Zero if the key is absent.
        var modRevision: Int64 = 0

        /// The deadline of the key's `ExpiryLease`, even if it has passed; zero if there is none.
        var expiresAt: Int64 = 0

        /// The keyspace's revision at the read.
        var revision: Int64
    }

    typealias Write = (key: ByteSlice, value: Store.Value?)
    typealias Condition = (key: ByteSlice, modRevision: Int64)

    static let fenceKey: ByteSlice = "__martlet_cache_fence"
    private static let timeoutSeconds: Int64 = 4

    let client: EtcdClient

    /// Runs `body` with a connection to the rule's keyspace.
    static func connect(
        to keyspace: String,
        as identity: Identity,
        via node: LocalNode,
        _ body: (KeyspaceCalls) async throws -> Void
    ) async throws {
        let client = node.client(as: identity, from: SessionPeer(host: "", isLoopback: false))
        try await client.withEtcd(keyspace: keyspace, timeoutSeconds: timeoutSeconds) {
            try await body(KeyspaceCalls(client: $0))
        }
    }

    /// The identity for a tenant's keyspaces.
    ///
    /// In a secured cluster, the sessions have checked their callers' ACLs on the keyspace. In another, a
    /// keyspace may have users of its own, whom the cache does not know; it then rejects the cache too.
    static func identity(in tenant: TenantID, on node: LocalNode) async -> Identity {
        let isSecured = await node.metadata()?.tenancy.requiresAuthentication == true
        return isSecured || tenant != .default ? .maintenance(in: tenant) : .anonymous
    }

    /// Returns the new fence.
    func raiseFence() async throws(ClientError) -> Int64 {
        let response: PutResponse = try await client.call(.put, PutRequest(key: Self.fenceKey))
        return response.header?.revision ?? 0
    }

    func currentRevision() async throws(ClientError) -> Int64 {
        let request = RangeRequest(key: Self.fenceKey, countOnly: true)
        let response: RangeResponse = try await client.call(.range, request)
        return response.header?.revision ?? 0
    }

    /// Reads keys and the fence in one transaction; the fence is zero if its key has been deleted.
    func read(
        _ keys: [ByteSlice],
        now: Int64
    ) async throws(ClientError) -> (readings: [ByteSlice: Reading], fence: Int64) {
        let all = keys + [Self.fenceKey]
        let request = TxnRequest(
            success: all.map { RequestOp(request: .requestRange(RangeRequest(key: $0))) }
        )
        let response: TxnResponse = try await client.call(.txn, request)
        guard response.responses.count == all.count else {
            throw .invalidResponse("a read is missing")
        }
        var readings: [ByteSlice: Reading] = [:]
        for (key, answer) in zip(all, response.responses) {
            var reading = Reading(revision: response.header?.revision ?? 0)
            if case .responseRange(let range) = answer.response, let entry = range.kvs.first {
                let expiresAt = ExpiryLease.deadline(of: entry.lease)
                let isLive = expiresAt == 0 || now <= expiresAt
                reading.value = isLive ? Store.Value(entry.value, expiresAt: expiresAt) : nil
                reading.modRevision = entry.modRevision
                reading.expiresAt = expiresAt
            }
            readings[key] = reading
        }
        let fence = readings.removeValue(forKey: Self.fenceKey)?.modRevision ?? 0
        return (readings, fence)
    }

    /// Returns the revision of the writes, or nil if the fence or a key has changed.
    func commit(
        _ writes: [Write],
        if conditions: [Condition],
        fence: Int64
    ) async throws(ClientError) -> Int64? {
        let compares = (conditions + [(Self.fenceKey, fence)]).map {
            Compare(target: .mod, key: $0.key, targetUnion: .modRevision($0.modRevision))
        }
        let operations = writes.map { key, value in
            guard let value else {
                return RequestOp(request: .requestDeleteRange(DeleteRangeRequest(key: key)))
            }
            let lease = ExpiryLease.id(for: value.expiresAt)
            return RequestOp(
                request: .requestPut(PutRequest(key: key, value: value.bytes, lease: lease))
            )
        }
        let response: TxnResponse = try await client.call(
            .txn,
            TxnRequest(compare: compares, success: operations)
        )
        return response.succeeded ? response.header?.revision ?? 0 : nil
    }

    /// Grants the leases for these deadlines, unless they exist.
    func grantLeases(until deadlines: Set<Int64>, now: Int64) async throws {
        try await withThrowingDiscardingTaskGroup { tasks in
            for deadline in deadlines {
                tasks.addTask { try await grantLease(until: deadline, now: now) }
            }
        }
    }

    private func grantLease(until deadline: Int64, now: Int64) async throws(ClientError) {
        let request = LeaseGrantRequest(
            ttl: max(0, deadline - now) / 1_000 + 2,
            id: ExpiryLease.id(for: deadline)
        )
        do throws(ClientError) {
            let _: LeaseGrantResponse = try await client.call(.leaseGrant, request)
        } catch {
            guard case .refused(_, "etcdserver: lease already exists") = error else { throw error }
        }
    }
}

/// The lease that expires a backed key; its ID holds the deadline, which a read therefore gets with the key.
enum ExpiryLease {
    /// Keys that expire within the same half second share a lease.
    private static let stepMilliseconds: Int64 = 500

    /// The year 2200, which is within the longest time to live of a lease.
    private static let deadlineMax: Int64 = 7_258_118_400_000
    private static let tag: Int64 = 0x4d43_4143 << 32 & ~stepsMask
    private static let stepsMask: Int64 = 1 << 36 - 1

    /// The deadline that a key gets in its keyspace; zero stays zero.
    static func rounded(_ expiresAt: Int64) -> Int64 {
        (min(expiresAt, deadlineMax) + stepMilliseconds - 1) / stepMilliseconds * stepMilliseconds
    }

    static func id(for deadline: Int64) -> Int64 {
        deadline == 0 ? 0 : tag | deadline / stepMilliseconds
    }

    /// Zero for a lease that is not the cache's.
    static func deadline(of id: Int64) -> Int64 {
        id & ~stepsMask == tag ? (id & stepsMask) * stepMilliseconds : 0
    }
}

extension ClientError {
    /// The error reply, if the keyspace has certainly not executed the call and would reject it again.
    var rejection: CommandError? {
        // InvalidArgument, NotFound, PermissionDenied, ResourceExhausted, FailedPrecondition, OutOfRange
        // and Unauthenticated.
        guard case .refused(let code, let message) = self, [3, 5, 7, 8, 9, 11, 16].contains(code)
        else {
            return nil
        }
        return CommandError("ERR the prefix's keyspace rejected the command: \(message)")
    }
}
