internal import MartletBackup
internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletModel
internal import MartletServices

/// Restores backups one after another, and resumes or repeats each restore until it succeeds.
final class RestoreOperator: SimulationComponent {
    /// The keyspace that is dropped or replaced, and must never repeat a revision.
    static let locks = "locks"
    /// The name under which the writers' topic and keyspace are restored while they work.
    private static let copy = "copy"

    let context: SimulationContext
    /// The backup that must not be deleted now.
    private(set) var source: String?
    private let network: ClientNetwork
    private let nodes: BackupNodes
    private let backups: BackupChecker
    private let checker: RestoreChecker
    private var random: SeededGenerator
    /// What each target of a request was last restored to.
    private var restored: [String: RestoreChecker.Expectation] = [:]
    private var issuedRevision: Int64 = 0

    init(_ network: ClientNetwork, nodes: BackupNodes, backups: BackupChecker) {
        context = network.context
        self.network = network
        self.nodes = nodes
        self.backups = backups
        checker = RestoreChecker(network)
        random = SeededGenerator(seed: context.options.seed, subsystem: "restores")
    }

    /// Restores single topics and keyspaces until the faults end.
    func restoreParts() async throws {
        let etcd = EtcdClient(network, name: "lock holder", keyspace: Self.locks)
        while isFaulty {
            let probe = PutRequest(key: RestoreChecker.probeKey)
            let response = try await etcd.response(to: probe, from: nodes.anyNode)
            issuedRevision = max(issuedRevision, response?.header?.revision ?? 0)
            try await Runtime.sleep(for: .milliseconds(random.between(10...200)))
            guard let (id, data) = backups.restorable.randomElement(using: &random),
                let (request, expectation) = choosePart(of: id, data)
            else { continue }
            source = id
            // No stopped attempt at an earlier restore may have changed it since.
            if let earlier = restored[request.target] { try await checker.check(earlier) }
            if request.keyspace == Self.locks, random.happens(permille: 700) {
                // The leader appends the record at once, so it cannot take effect after the restore.
                network.cluster.propose(.keyspaceDropped(Self.locks))
            }
            try await complete(request)
            try await checker.check(expectation)
            restored[request.target] = expectation
        }
    }

    /// Replaces everything with any backup, once the writers have stopped at revision `issued`.
    func restoreCluster(above issued: Int64) async throws {
        for (_, earlier) in restored.sorted(by: { $0.key < $1.key }) {
            try await checker.check(earlier)
        }
        let (id, data) = random.pick(backups.restorable)
        var request = RestoreRequest(backup: id)
        request.replace = true
        try await checker.readPositions(in: WriteLedger.topic)
        backups.isRewound = true
        try await complete(request)
        for (name, topic) in data.topics.sorted(by: { $0.key < $1.key }) {
            let ends = backups.restorable.flatMap { $0.1.topics[name]?.partitions.map(\.end) ?? [] }
            let expected = checker.keepingPositions(in: name, topic)
            try await checker.check(.topic(name, expected, above: ends.max() ?? 0))
        }
        for (name, keyspace) in data.keyspaces.sorted(by: { $0.key < $1.key }) {
            let floors: [String: Int64] = [
                WriteLedger.keyspace: issued, Self.locks: issuedRevision,
            ]
            try await checker.check(.keyspace(name, keyspace, above: floors[name] ?? 0))
        }
    }

    private func choosePart(
        of id: String,
        _ data: SavedData
    ) -> (RestoreRequest, RestoreChecker.Expectation)? {
        var request = RestoreRequest(backup: id)
        (request.replace, request.keepPartial) = (true, random.happens(permille: 500))
        switch random.below(5) {
        case 0, 1:
            (request.topic, request.newName) = (WriteLedger.topic, Self.copy)
            request.replace = restored[request.target] != nil
            let issued = checker.highestEnds[Self.copy] ?? 0
            return data.topics[WriteLedger.topic].map {
                let expected = checker.keepingPositions(in: Self.copy, $0)
                return (request, .topic(Self.copy, expected, above: issued))
            }
        case 2:
            (request.keyspace, request.newName) = (WriteLedger.keyspace, Self.copy)
            return data.keyspaces[WriteLedger.keyspace].map {
                (request, .keyspace(Self.copy, $0, above: 0))
            }
        default:
            guard let saved = data.keyspaces[Self.locks], saved.revision > 1 else { return nil }
            request.keyspace = Self.locks
            return (request, .keyspace(Self.locks, saved, above: issuedRevision))
        }
    }

    private func complete(_ original: RestoreRequest) async throws {
        var request = original
        while true {
            try await Runtime.sleep(for: .milliseconds(100))
            log("the operator restores \(request.target) from \(request.backup)")
            let node = nodes.anyNode
            guard
                let job = await nodes.call(
                    node,
                    { [request] in try await $0.restores.start(request, from: "") }
                )
            else { continue }
            try await interrupt(job, on: node)
            if try await succeeds(job) { return }
            request.replace = true
        }
    }

    /// Random faults seldom hit a restore, which is short.
    private func interrupt(_ job: BackupJob, on node: SimulatedNode) async throws {
        try await Runtime.sleep(for: .milliseconds(random.between(1...300)))
        guard isFaulty, random.happens(permille: 500) else { return }
        if random.happens(permille: 400) {
            await nodes.call(node) { try await $0.cancel(job.id) }
        } else {
            nodes.disrupt(node)
        }
    }

    /// Follows a job and resumes it on any node, until it succeeds or cannot be resumed.
    private func succeeds(_ first: BackupJob) async throws -> Bool {
        var job = first
        while let ended = try await nodes.outcome(of: job) {
            if ended.state == .succeeded {
                mark(ended.started == first.started ? .restoreSucceeded : .resumedRestoreSucceeded)
                return true
            }
            let resumed = await nodes.call(nodes.anyNode) {
                try await $0.restores.resume(first.id, RestoreConsent(), from: "")
            }
            guard case let resumed?? = resumed else { continue }
            if resumed.state == .failed, resumed.resumable != true { return false }
            job = resumed
        }
        return false
    }
}
