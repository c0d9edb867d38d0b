internal import MartletCacheStore
internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletModel
internal import Synchronization

/// An owner's reads and commits on one keyspace, under its fence; see `KeyspaceCalls`.
final class KeyspaceSession {
    private final class Probe: Sendable {
        let isAnswered = Atomic(false)
    }

    private static let grantedLeasesMax = 4_096

    let upkeep: KeyspaceUpkeep

    /// Whether the outcome of the last commit is unknown.
    private(set) var isInDoubt = false

    private let name: String
    private let backing: Backing
    private var calls: KeyspaceCalls?

    /// Nil if the fence must be raised before the next call; a conflict may mean that it has been replaced.
    private var fence: (value: KeyspaceCalls.Fence, tenure: UInt64, isCurrent: Bool)?
    private var grantedDeadlines: Set<Int64> = []

    /// Present while the keyspace does not answer, so that it does not hold up the tenant's other keyspaces.
    private var probe: (state: Probe, task: Task<Void, Never>)?
    private let upkeepTask: Task<Void, Never>

    init(_ name: String, of backing: Backing) {
        (self.name, self.backing) = (name, backing)
        upkeep = KeyspaceUpkeep(name, of: backing)
        upkeepTask = Runtime.task { [upkeep] in await upkeep.run() }
    }

    /// Whether the keyspace charges commits other than flushes to the tenant, as it does in an open cluster.
    var chargesTenant: Bool { calls?.identity.isAnonymous == true }

    func close() async {
        let tasks = [upkeepTask, probe?.task].compactMap(\.self)
        for task in tasks { task.cancel() }
        for task in tasks { await task.value }
    }

    /// Forgets the fence of a keyspace that has been replaced.
    func reset() { (fence, grantedDeadlines) = (nil, []) }

    /// Runs `body` once no write of an earlier tenure, or with an unknown outcome, can succeed any more.
    func use<Result>(
        in tenure: UInt64,
        isFlush: Bool = false,
        _ body: (KeyspaceCalls) async throws -> Result
    ) async throws -> Result {
        isInDoubt = false
        guard probe?.state.isAnswered.load(ordering: .relaxed) != false else {
            throw ClientError.unreachable("keyspace \(name) is not available")
        }
        probe = nil
        do {
            let own = if let calls { calls } else { try await KeyspaceCalls(name, of: backing) }
            calls = own
            if fence?.tenure != tenure {
                // Raising the fence makes the present owner's commit start again.
                guard isFlush || backing.tenure == tenure else { throw ClientError.timedOut }
                fence = (try await own.flushing.raiseFence(), tenure, true)
            }
            return try await body(isFlush ? own.flushing : own)
        } catch {
            // The cluster may have been secured, which changes the cache's identity.
            (calls, grantedDeadlines) = (nil, [])
            if CommandError(rejection: error) == nil { startProbe() }
            throw error
        }
    }

    /// Also learns the fence, which is all that it does without keys.
    func read(_ keys: [ByteSlice], _ calls: KeyspaceCalls) async throws -> [KeyspaceCalls.Reading] {
        var (readings, rest) = ([KeyspaceCalls.Reading](), keys[...])
        while !rest.isEmpty || fence?.isCurrent == false {
            let next = rest.prefix(backing.node.commitLimits.keys)
            let (found, latest) = try await calls.read(next, now: backing.node.now().milliseconds)
            rest.removeFirst(next.count)
            readings += found
            fence?.value = latest
            fence?.isCurrent = true
        }
        return readings
    }

    /// Returns the revision of the commit, or nil after a conflict.
    ///
    /// The caller must have confirmed its tenure since the fence was last read.
    func commit(
        _ writes: [KeyspaceCalls.Write],
        deleting ranges: [Range<ByteSlice>] = [],
        if conditions: [KeyspaceCalls.Condition],
        _ calls: KeyspaceCalls
    ) async throws -> Int64? {
        guard let known = fence?.value else { return nil }
        guard known.allows(writes) else {
            fence?.value = try await calls.raiseFence(for: writes)
            return nil
        }
        let now = backing.node.now().milliseconds
        // A lease whose deadline has passed may be gone.
        let missing = Set(writes.compactMap { $0.value?.expiresAt }.map(known.deadline)).filter {
            $0 != 0 && ($0 <= now || !grantedDeadlines.contains($0))
        }
        if !missing.isEmpty {
            try await calls.grantLeases(until: missing, now: now)
            if grantedDeadlines.count >= Self.grantedLeasesMax { grantedDeadlines = [] }
            grantedDeadlines.formUnion(missing)
            await upkeep.noteLeases(until: missing)
        }
        do throws(ClientError) {
            let revision = try await calls.commit(
                writes,
                deleting: ranges,
                if: conditions,
                fence: known
            )
            if revision == nil { fence?.isCurrent = false }
            return revision
        } catch {
            // The upkeep has revoked a lease since it was granted.
            guard error.reason != .leaseNotFound else {
                grantedDeadlines = []
                return nil
            }
            isInDoubt = CommandError(rejection: error) == nil
            if isInDoubt { fence = nil }
            throw error
        }
    }

    private func startProbe() {
        let state = Probe()
        let task = Runtime.task { [name, backing] in
            while !Task.isCancelled {
                do {
                    _ = try await KeyspaceCalls(name, of: backing).flushing.currentRevision()
                    break
                } catch {
                    guard CommandError(rejection: error) == nil else { break }
                    try? await Runtime.sleep(for: .milliseconds(50))
                }
            }
            state.isAnswered.store(true, ordering: .relaxed)
        }
        probe = (state, task)
    }
}
