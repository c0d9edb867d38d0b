internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletModel

/// Copies the store's rules together with their durable partitions, in passes.
///
/// A partition has no history to watch, so a pass stages a snapshot of each one that has changed. It shows
/// them only if the rules have stayed the same meanwhile, so no move can take keys past it.
struct StoreCopier: Sendable {
    /// The requests that show the staged snapshots, by partition.
    private typealias Staged = [String: ImportKeyspaceRequest]

    static let rulesName: String = SystemKeyspaceName.cache.rawValue

    let rules: KeyspaceCopier

    /// The source's keyspace of rules.
    let source: any KeyspaceAPI
    let described: KeyspaceDescription

    private var monitor: MirrorMonitor { rules.monitor }

    /// Copies until something fails.
    func run(_ target: KeyspaceTarget) async throws {
        var writer = KeyspaceWriter(
            source: source,
            target: target,
            monitor: monitor,
            subject: rules.subject
        )
        var copied: [String: Int64] = [:]
        defer { for name in copied.keys { monitor.forget(.init(.keyspace, name)) } }
        var checkedAt: ContinuousClock.Instant = .now
        let interval: Duration = rules.settings.refreshInterval
        while true {
            let start: ContinuousClock.Instant = .now
            if start - checkedAt > interval * MirrorLimits.refreshesPerCheck {
                try await rules.recheck(described)
                (copied, checkedAt) = (try await keepingPlaced(copied), .now)
            }
            try await pass(&writer, &copied)
            try await writer.target.record(problem: nil)
            try await writer.target.confirm()
            monitor.resolve(rules.subject)
            // Resting as long as a pass took leaves both clusters half of the time.
            try await wait(max(interval, .now - start), with: target.client)
        }
    }

    /// `copied` has the revisions of the partitions that this connection has verified.
    private func pass(_ writer: inout KeyspaceWriter, _ copied: inout [String: Int64]) async throws
    {
        let revision: Int64 = try await described.verify(writer.target.checkpoint, on: source)
        monitor.observe(sourceEnd: revision, of: rules.subject)
        let hasNewRules: Bool =
            !writer.target.checkpoint.isWhole || writer.target.checkpoint.revision != revision
        if hasNewRules { try await prepare(forRulesAt: revision, on: writer.target) }
        let heads: [String: Int64] = try await partitionRevisions()
        let present: [String] = try await writer.target.client.partitions(at: rules.ports.target)
        let changed: [String] = heads.keys.filter {
            heads[$0] != copied[$0] || !present.contains($0)
        }
        let staged: Staged = try await stage(
            changed.sorted(),
            verified: Set(copied.keys),
            keepingAlive: writer.target.client
        )
        guard try await source.currentHeader().revision == revision else { return }
        var checkpoint: KeyspaceCheckpoint = writer.target.checkpoint
        if hasNewRules, checkpoint.isWhole {
            (checkpoint.phase, checkpoint.sourceRevision) = (.copying, checkpoint.revision)
            try await writer.target.write([], checkpoint)
        }
        let shown: [(String, Int64)] = try await Array(staged).concurrentMap(
            limit: MirrorLimits.concurrentCallsMax
        ) {
            [client = writer.target.client] (name, request) -> (String, Int64) in
            let revision: Int64 = try await client.call(request, keyspace: name).revision
            return (name, revision)
        }
        if hasNewRules { try await FullCopy.run(&writer, at: revision) }
        monitor.observe(copied: revision, of: rules.subject)
        for (name, head) in heads.merging(shown, uniquingKeysWith: { $1 }) {
            copied[name] = head
            monitor.observe(copied: head, of: .init(.keyspace, name))
        }
        for name in present where heads[name] == nil {
            try await drop(name)
            copied[name] = nil
        }
    }

    /// Returns once the source's rules would take no keys from the target, or have changed again.
    private func prepare(forRulesAt revision: Int64, on target: KeyspaceTarget) async throws {
        let change: RuleChange = try await RuleChange(from: target, to: source)
        try await change.requireContinuation(
            at: rules.ports.target,
            acceptsUnknown: rules.settings.resyncsKeyspaces
        )
        for name in change.receivingKeyspaces {
            // A keyspace that the source has dropped has no keys to wait for.
            guard let described = try await rules.ports.source.keyspaces()[name] else { continue }
            let needed: Int64 = try await rules.ports.source.withEtcd(keyspace: name) {
                try await $0.currentHeader().revision
            }
            var isNoted: Bool = false
            while try await copiedRevision(of: described) < needed {
                if !isNoted {
                    monitor.note(rules.subject, "waiting for the copy of keyspace '\(name)'")
                }
                isNoted = true
                try await wait(.milliseconds(250), with: target.client)
                guard try await source.currentHeader().revision == revision else { return }
            }
        }
    }

    /// How far the copy of a keyspace that backs a prefix is; throws if nothing is going to advance it.
    private func copiedRevision(of keyspace: KeyspaceDescription) async throws -> Int64 {
        let name: String = keyspace.name
        let blocked = MirrorError.blocked(
            "the source has moved keys to keyspace '\(name)', whose copy is missing, blocked or promoted: "
                + "mirror that keyspace under the same name"
        )
        var content: KeyspaceTarget.Content = .empty(revision: 0)
        if try await rules.ports.target.keyspaces()[name] != nil {
            content = try await rules.ports.target.withEtcd(keyspace: name) {
                try await KeyspaceTarget.inspect($0)
            }
        }
        switch content {
        case .empty:
            guard rules.settings.keyspaces.resolved(among: [name])[name] == name else {
                throw blocked
            }
            return 0
        case .promoted, .unrelated: throw blocked
        case .copy(let copy):
            let checkpoint: KeyspaceCheckpoint = copy.checkpoint
            guard checkpoint.problem == nil else { throw blocked }
            do {
                _ = try await rules.ports.source.withEtcd(keyspace: name) {
                    try await keyspace.verify(checkpoint, on: $0)
                }
            } catch is MirrorError {
                throw blocked
            }
            return checkpoint.revision
        }
    }

    /// The source's partitions, including any that a rule names and a node does not list yet.
    private func partitionRevisions() async throws -> [String: Int64] {
        let named: [String] = try await source.storeRules().compactMap { CacheRule($0) }
            .flatMap(\.partitions).map(\.keyspaceName)
        let listed: [String] = try await source.partitions(at: rules.ports.source)
        let names: [String] = Set(named + listed).sorted()
        let revisions: [Int64] = try await names.concurrentMap(
            limit: MirrorLimits.concurrentCallsMax
        ) {
            name in
            do {
                let request = RangeRequest(key: .zeroKey, countOnly: true)
                let revision: Int64 =
                    try await source.call(request, keyspace: name).header?.revision ?? 0
                monitor.observe(sourceEnd: revision, of: .init(.keyspace, name))
                return revision
            } catch {
                guard error.failureReason == .notFound else { throw error }
                throw MirrorError.blocked("the source lacks \(KeyspaceName.title(of: name))")
            }
        }
        return Dictionary(uniqueKeysWithValues: zip(names, revisions))
    }

    private func stage(
        _ names: [String],
        verified: Set<String>,
        keepingAlive target: any KeyspaceAPI
    ) async throws -> Staged {
        try await withThrowingTaskGroup(of: Staged.self) { tasks in
            tasks.addTask {
                let requests: [ImportKeyspaceRequest?] = try await names.concurrentMap(
                    limit: MirrorLimits.concurrentSnapshotsMax
                ) { try await stage($0, isVerified: verified.contains($0)) }
                return Dictionary(uniqueKeysWithValues: zip(names, requests)).compactMapValues(
                    \.self
                )
            }
            tasks.addTask { while true { try await wait(.seconds(3_600), with: target) } }
            defer { tasks.cancelAll() }
            return try await tasks.next() ?? [:]
        }
    }

    /// Returns nil if the copy is current.
    private func stage(_ name: String, isVerified: Bool) async throws -> ImportKeyspaceRequest? {
        do {
            return try await copier(of: name).withCopy { source, described, target in
                // A rollback closes the connection of the rules, so one check for each is enough.
                if !isVerified { try await requireContinuation(of: target, by: source) }
                // A follower sends a snapshot of what it has applied, which this read brings up to date.
                let head: Int64 = try await source.currentHeader().revision
                guard !target.checkpoint.isWhole || target.checkpoint.revision != head else {
                    return nil
                }
                let snapshot = SnapshotCopy(source: source, isEtcd: false, name: name)
                let request: ImportKeyspaceRequest = try await snapshot.stage(in: target)
                // A restore in place keeps the connection open, and may have preceded the snapshot.
                if target.checkpoint.isWhole {
                    _ = try await described.verify(target.checkpoint, on: source)
                    try await PartitionCheck(source: source, target: target).compareEpochs(
                        acceptsUnknown: true
                    )
                }
                return request
            }
        } catch let error as MirrorError where error == .keyspaceRewound {
            // The source's later writes can remove the evidence.
            try await copier(of: name).record(CopyProblem(error.advising(copy: name)))
            throw error
        }
    }

    /// Throws if the source has been rolled back; nothing else is recorded in a partition's checkpoint.
    private func requireContinuation(
        of target: KeyspaceTarget,
        by source: any KeyspaceAPI
    ) async throws {
        guard target.checkpoint.isWhole else { return }
        guard target.checkpoint.problem == nil else { throw MirrorError.keyspaceRewound }
        let check = PartitionCheck(source: source, target: target)
        try await check.compareRows()
        try await check.compareEpochs(acceptsUnknown: rules.settings.resyncsKeyspaces)
    }

    /// Leaves out the partitions whose copies exceed their regions, so that the next pass opens them again.
    private func keepingPlaced(_ copied: [String: Int64]) async throws -> [String: Int64] {
        let originals: [String: KeyspaceDescription] = try await rules.ports.source.keyspaces()
        let copies: [String: KeyspaceDescription] = try await rules.ports.target.keyspaces()
        let tenant: Residency = try await rules.ports.source.withEtcd {
            try await Residency.ofTenant($0)
        }
        return copied.filter { name, _ in
            originals[name]?.residency.intersection(tenant).contains(
                copies[name]?.residency ?? Residency()
            )
                ?? true
        }
    }

    /// Moves the copy of a partition that the source has retired to the trash.
    private func drop(_ name: String) async throws {
        let content: KeyspaceTarget.Content = try await rules.ports.target.withEtcd(keyspace: name)
        {
            try await KeyspaceTarget.inspect($0)
        }
        if case .copy = content {
            try await rules.ports.target.withEtcd { try await $0.dropKeyspace(name) }
        }
        monitor.forget(.init(.keyspace, name))
    }

    /// Throws at a promotion, and keeps both logins from expiring.
    private func wait(_ duration: Duration, with target: any KeyspaceAPI) async throws {
        let end: ContinuousClock.Instant = .now + duration
        repeat {
            try await Task.sleep(for: min(end - .now, .seconds(1)))
            _ = try await rules.usableContent(target)
            _ = try await source.currentHeader()
        } while .now < end
    }

    private func copier(of partition: String) -> KeyspaceCopier {
        KeyspaceCopier(
            sourceName: partition,
            targetName: partition,
            ports: rules.ports,
            settings: rules.settings,
            monitor: monitor
        )
    }
}

extension KeyspaceAPI {
    /// The names of the tenant's partitions; it logs in at `port` only if this client may not list them.
    fileprivate func partitions(at port: ClusterAddress.Port) async throws -> [String] {
        var all: [String: KeyspaceDescription]? = try? await KeyspaceDescription.all(on: self)
        if all == nil { all = try await port.keyspaces() }
        return (all ?? [:]).keys.filter(\.isPartitionName)
    }

    /// The stored rules of the store's prefixes.
    func storeRules() async throws -> [KeyValue] {
        let request = RangeRequest(
            key: CacheRule.keys.lowerBound,
            rangeEnd: CacheRule.keys.upperBound
        )
        return try await call(request, keyspace: StoreCopier.rulesName).kvs
    }
}
