internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletModel

/// Revokes the `ExpiryLease`s that no key uses any more (docs/design/cache.md).
///
/// Revoking a lease deletes its keys, and this or a former owner may be about to attach one. The sweep therefore
/// *retires* it first: one transaction attaches a marker and raises the fence, and writers, which read the
/// markers with the fence, avoid it from then on. Only the marker's author revokes the lease, and only
/// once, so a late request cannot hit a new lease with the same ID.
struct LeaseSweep: Sendable {
    struct Result {
        /// The calls that a sweep of the remaining leases takes.
        let cost: Int

        /// The unused leases that were too young to revoke.
        let spared: Int
    }

    /// Leases that end sooner than this are left to expire.
    private static let remainingMillisecondsMin: Int64 = 60_000

    /// A younger lease may be waiting for its first key, whose commit would have to begin again.
    private static let ageSecondsMin: Int64 = 5
    private static let batchMax = 64

    /// Each batch makes the keyspace's writers repeat a round.
    private static let pause = Duration.milliseconds(20)

    let client: any KeyspaceAPI

    /// Returns nil if another node's sweep got in the way.
    func run(now: Int64) async throws -> Result? {
        let all = try await client.call(LeaseLeasesRequest())
        let ids = all.leases.map(\.id).filter {
            ExpiryLease.deadline(of: $0) > now + Self.remainingMillisecondsMin
        }
        var (cost, spared, isComplete) = ((all.leases.count - ids.count) / Self.batchMax, 0, true)
        // A writer takes the next lease instead of a retired one, so neighbours are in different batches.
        for parity: Int64 in [0, 1] {
            var rest = ids.filter { $0 & 1 == parity }[...]
            while !rest.isEmpty {
                let batch = Array(rest.prefix(Self.batchMax))
                rest.removeFirst(batch.count)
                let leases = try await inspect(batch)
                for lease in leases where !lease.keys.isEmpty {
                    cost += 1 + lease.keys.count / Self.batchMax
                }
                let empty = leases.filter { $0.ttl > 0 && $0.keys.isEmpty }
                let unused = empty.filter { $0.grantedTTL - $0.ttl >= Self.ageSecondsMin }.map(\.id)
                spared += empty.count - unused.count
                guard !unused.isEmpty else { continue }
                // A batch that was cancelled halfway would leave its markers behind.
                let revocation = Runtime.task { try await revoke(unused) }
                if try await !revocation.value { isComplete = false }
                try await Runtime.sleep(for: Self.pause)
            }
        }
        return isComplete ? Result(cost: cost, spared: spared) : nil
    }

    private static func marker(of id: Int64) -> ByteSlice {
        ByteSlice("\(KeyspaceCalls.fenceKey.text)/\(String(id, radix: 16))")
    }

    private func inspect(_ ids: [Int64]) async throws -> [LeaseTimeToLiveResponse] {
        try await withThrowingTaskGroup(of: LeaseTimeToLiveResponse.self) { tasks in
            for id in ids {
                let request = LeaseTimeToLiveRequest(id: id, keys: true)
                tasks.addTask { try await client.call(request) }
            }
            var leases: [LeaseTimeToLiveResponse] = []
            for try await lease in tasks { leases.append(lease) }
            return leases
        }
    }

    /// Returns false if one of the leases is retired already.
    private func revoke(_ ids: [Int64]) async throws -> Bool {
        let markers = ids.map { PutRequest(key: Self.marker(of: $0), lease: $0) }
        let puts = markers + [PutRequest(key: KeyspaceCalls.fenceKey)]
        let request = TxnRequest(
            compare: markers.map {
                Compare(target: .mod, key: $0.key, targetUnion: .modRevision(0))
            },
            success: puts.map { RequestOp(request: .requestPut($0)) }
        )
        let response = try await client.call(request)
        guard response.succeeded else { return false }
        let leases = try await inspect(ids)
        try await withThrowingDiscardingTaskGroup { tasks in
            for lease in leases { tasks.addTask { try await finish(lease) } }
        }
        return true
    }

    /// A lease that got a key just before it was retired returns to use.
    private func finish(_ lease: LeaseTimeToLiveResponse) async throws {
        let marker = Self.marker(of: lease.id)
        if lease.keys == [marker] {
            let request = LeaseRevokeRequest(id: lease.id)
            try await client.call(request)
        } else {
            let request = DeleteRangeRequest(key: marker)
            try await client.call(request)
        }
    }
}
