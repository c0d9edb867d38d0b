internal import MartletCacheStore
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

/// The calls that a backed prefix makes on its keyspace.
///
/// Every write is conditional on the *fence*, the revision of one key in the keyspace. A node raises it
/// when it takes over the tenant, or when the outcome of one of its own writes is unknown. A write from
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

    struct Fence: Sendable {
        /// Zero while the key is absent, which allows deletions only.
        let revision: Int64

        /// The deadlines of the leases that a `LeaseSweep` has retired.
        private let retired: Set<Int64>

        fileprivate init(_ response: TxnResponse) throws(ClientError) {
            guard case .responseRange(let range)? = response.responses.last?.response else {
                throw .invalidResponse("a read is missing")
            }
            revision = range.kvs.first { $0.key == KeyspaceCalls.fenceKey }?.modRevision ?? 0
            retired = Set(range.kvs.map { ExpiryLease.deadline(of: $0.lease) }).subtracting([0])
        }

        func allows(_ writes: [Write]) -> Bool {
            revision != 0 || writes.allSatisfy { $0.value == nil }
        }

        /// The deadline of the lease for a key with this expiry.
        func deadline(for expiresAt: Int64) -> Int64 {
            var deadline = expiresAt
            while retired.contains(deadline) { deadline += ExpiryLease.stepMilliseconds }
            return deadline
        }
    }

    typealias Write = (key: ByteSlice, value: Store.Value?)
    typealias Condition = (key: ByteSlice, modRevision: Int64)

    static let fenceKey: ByteSlice = "__martlet_cache_fence"
    static let timeout = Duration.seconds(4)
    private static let concurrentGrantsMax = 64

    /// The fence, and the markers of retired leases under it.
    private static let readFence = RequestOp(
        request: .requestRange(RangeRequest(key: fenceKey, rangeEnd: fenceKey.prefixEnd ?? .empty))
    )

    /// Its calls may exceed the limits of etcd clients.
    private(set) var client: any KeyspaceAPI

    /// Calls under the node's own identity, which no quota throttles.
    let flushClient: any KeyspaceAPI

    /// The identity under which `client` calls.
    let identity: Identity

    init(_ keyspace: String, of backing: Backing) async throws {
        try await self.init(keyspace, in: backing.tenant, on: backing.local)
    }

    /// The calls of the identity that the cache has now.
    init(_ keyspace: String, in tenant: TenantID, on node: LocalNode) async throws {
        identity = await Self.identity(in: tenant, on: node)
        let peer = SessionPeer(host: "", isLoopback: false)
        client = try await node.client(as: identity, from: peer)
            .keyspace(keyspace, timeout: Self.timeout, isLarge: true)
        flushClient = try await node.client(as: .maintenance(in: tenant), from: peer)
            .keyspace(keyspace, timeout: Self.timeout, isLarge: true)
    }

    /// The calls for writes that the cache has charged itself.
    var flushing: KeyspaceCalls {
        var calls = self
        calls.client = flushClient
        return calls
    }

    /// The identity for a tenant's keyspaces.
    ///
    /// The sessions have checked their callers' ACLs on the keyspace. In a cluster that is not secured, a
    /// keyspace may have users of its own, whom the cache does not know; it then rejects the cache too.
    static func identity(in tenant: TenantID, on node: LocalNode) async -> Identity {
        let isSecured = await node.metadata()?.tenancy.requiresAuthentication == true
        guard !isSecured, tenant == .default else { return .maintenance(in: tenant) }
        var service = Identity.anonymous
        service.isService = true
        return service
    }

    /// Returns a new fence that allows `writes`.
    ///
    /// A full keyspace rejects every put, but deleting the key stops earlier writes as well. Only
    /// deletions can follow, each of which depends on the revision of its own key.
    func raiseFence(for writes: [Write] = []) async throws(ClientError) -> Fence {
        do throws(ClientError) {
            return try await changeFence(.requestPut(PutRequest(key: Self.fenceKey)))
        } catch {
            guard error.reason == .noSpace, writes.allSatisfy({ $0.value == nil }) else {
                throw error
            }
            return try await changeFence(
                .requestDeleteRange(DeleteRangeRequest(key: Self.fenceKey))
            )
        }
    }

    private func changeFence(_ change: RequestOp.Request) async throws(ClientError) -> Fence {
        let request = TxnRequest(success: [RequestOp(request: change), Self.readFence])
        let response = try await client.call(request)
        return try Fence(response)
    }

    /// Returns once the space is free.
    func compact(upTo revision: Int64) async throws(ClientError) {
        do throws(ClientError) {
            let request = CompactionRequest(revision: revision, physical: true)
            try await client.call(request)
        } catch {
            // Another client has compacted further, or the keyspace was restored to an earlier revision.
            guard [.compacted, .outOfRange].contains(error.reason) else { throw error }
        }
    }

    func currentRevision() async throws(ClientError) -> Int64 {
        let request = RangeRequest(key: Self.fenceKey, countOnly: true)
        let response = try await client.call(request)
        return response.header?.revision ?? 0
    }

    /// Reads keys and the fence in one transaction.
    func read(
        _ keys: ArraySlice<ByteSlice>,
        now: Int64
    ) async throws(ClientError) -> (readings: [Reading], fence: Fence) {
        let request = TxnRequest(
            success: keys.map { RequestOp(request: .requestRange(RangeRequest(key: $0))) } + [
                Self.readFence
            ]
        )
        let response = try await client.call(request)
        guard response.responses.count == keys.count + 1 else {
            throw .invalidResponse("a read is missing")
        }
        let readings = response.responses.dropLast().map { answer in
            var reading = Reading(revision: response.header?.revision ?? 0)
            if case .responseRange(let range) = answer.response, let entry = range.kvs.first {
                let expiresAt = ExpiryLease.deadline(of: entry.lease)
                let isLive = expiresAt == 0 || now <= expiresAt
                reading.value = isLive ? Store.Value(entry.value, expiresAt: expiresAt) : nil
                reading.modRevision = entry.modRevision
                reading.expiresAt = expiresAt
            }
            return reading
        }
        return (readings, try Fence(response))
    }

    /// Returns the revision of the writes, or nil if the fence or a key has changed.
    func commit(
        _ writes: [Write],
        deleting ranges: [Range<ByteSlice>],
        if conditions: [Condition],
        fence: Fence
    ) async throws(ClientError) -> Int64? {
        let compares = (conditions + [(Self.fenceKey, fence.revision)]).map {
            Compare(target: .mod, key: $0.key, targetUnion: .modRevision($0.modRevision))
        }
        var operations = writes.map { key, value in
            guard let value else {
                return RequestOp(request: .requestDeleteRange(DeleteRangeRequest(key: key)))
            }
            let lease = ExpiryLease.id(for: fence.deadline(for: value.expiresAt))
            return RequestOp(
                request: .requestPut(PutRequest(key: key, value: value.bytes, lease: lease))
            )
        }
        for range in ranges {
            let deletion = DeleteRangeRequest(key: range.lowerBound, rangeEnd: range.upperBound)
            operations.append(RequestOp(request: .requestDeleteRange(deletion)))
        }
        let response = try await client.call(TxnRequest(compare: compares, success: operations))
        return response.succeeded ? response.header?.revision ?? 0 : nil
    }

    /// Grants the leases for these deadlines, unless they exist.
    func grantLeases(until deadlines: Set<Int64>, now: Int64) async throws {
        try await withThrowingTaskGroup(of: Void.self) { tasks in
            for (number, deadline) in deadlines.sorted().enumerated() {
                if number >= Self.concurrentGrantsMax { try await tasks.next() }
                tasks.addTask { try await grantLease(until: deadline, now: now) }
            }
            try await tasks.waitForAll()
        }
    }

    private func grantLease(until deadline: Int64, now: Int64) async throws(ClientError) {
        let request = LeaseGrantRequest(
            ttl: max(0, deadline - now) / 1_000 + 2,
            id: ExpiryLease.id(for: deadline)
        )
        do throws(ClientError) {
            try await client.call(request)
        } catch {
            guard error.reason == .leaseExists else { throw error }
        }
    }
}

/// The lease that expires a backed key; its ID holds the deadline, which a read therefore gets with the key.
enum ExpiryLease {
    /// Keys that expire within the same half second share a lease.
    static let stepMilliseconds: Int64 = 500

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

extension CommandError {
    /// The failures after which the keyspace has certainly not executed a call, and would reject it again.
    private static let rejections: [FailureReason] = [
        .compacted, .outOfRange, .invalid, .requestTooLarge, .messageTooLarge, .tooManyOperations,
        .notFound, .leaseNotFound, .leaseExists, .unauthenticated, .loginRequired,
        .authenticationDisabled, .permissionDenied, .throttled, .noSpace, .exhausted,
        .failedPrecondition, .responseTooLarge, .unsupportedByLearner,
    ]

    /// The reply to a command that was rejected; nil if the error is transient or its outcome unknown.
    init?(rejection error: any Error) {
        if let own = error as? CommandError {
            self = own
        } else if let status = (error as? ClientError)?.status,
            Self.rejections.contains(status.reason)
        {
            self.init(keyspaceError: status.message)
        } else {
            return nil
        }
    }
}
