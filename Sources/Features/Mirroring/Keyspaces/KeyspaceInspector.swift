internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletModel

/// Reports on the keyspaces of a target.
struct KeyspaceInspector {
    private typealias Found = (content: KeyspaceTarget.Content, hasAlarm: Bool)

    private let settings: MirrorSettings
    private let target: ClusterAddress.Port
    private let depth: MirrorReport.Depth
    private let existing: [String: Found]
    private let isEtcd: Bool

    /// Reads the target.
    init(
        _ settings: MirrorSettings,
        target: ClusterAddress.Port,
        depth: MirrorReport.Depth
    ) async throws {
        (self.settings, self.target, self.depth) = (settings, target, depth)
        let rules = settings.keyspaces
        let all: [String: KeyspaceDescription] = try await target.keyspaces()
        isEtcd = all.values.contains { $0.summary == nil }
        let names = all.keys
            .filter { name in rules.isEmpty || rules.contains { $0.selects(target: name) } }
        let found = try await names.concurrentMap(limit: MirrorLimits.concurrentCallsMax) {
            name -> Found in
            do {
                return try await target.withEtcd(keyspace: name) { client -> Found in
                    let content = try await KeyspaceTarget.inspect(client)
                    guard case .copy = content else { return (content, false) }
                    let alarms = try await client.raisedAlarms()
                    return (content, !alarms.isEmpty)
                }
            } catch {
                // Among all keyspaces, one that the user may not read is not this mirror's.
                guard rules.isEmpty,
                    error.failureReason == .permissionDenied
                        || error.failureReason == .importInProgress
                else { throw error }
                return (.unrelated, false)
            }
        }
        existing = Dictionary(uniqueKeysWithValues: zip(names, found))
    }

    /// Those of the copies that are not promoted, ordered by name.
    var checkpoints: [KeyspaceCheckpoint] {
        existing.sorted { $0.key < $1.key }.compactMap {
            if case .copy(let target) = $0.value.content { target.checkpoint } else { nil }
        }
    }

    func inspect(into report: inout MirrorReport) async {
        let selection = report.selection
        let copies = existing.filter { $0.value.content.isMirror }.keys
        guard !selection.keyspaces.isEmpty || !copies.isEmpty else { return }
        let sources = await report.readSource(settings.source.etcd) { try await $0.keyspaces() }
        // A stored name may be that of a keyspace that was dropped on both sides.
        let wanted = selection.keyspaces.resolved(among: sources?.keys.sorted() ?? [])
            .filter { selection.isExplicit || sources == nil || sources?[$0.value] != nil }
        for name in Set(copies).union(wanted.keys).sorted() {
            var copy = MirrorReport.Copy(kind: .keyspace, name: name, state: .pending)
            copy.sourceName = wanted[name]
            switch existing[name]?.content {
            case .copy(let found): await describe(&copy, found, sources, &report)
            case .promoted(let last):
                (copy.state, copy.sourceName) = (.promoted, last?.name)
                guard let last, let described = sources?[last.name] else { break }
                let lag: Int64? = await report.readSource(settings.source.etcd) { port in
                    try await port.withEtcd(keyspace: last.name) {
                        (source: any KeyspaceAPI) async throws -> Int64 in
                        let header: ResponseHeader = try await source.currentHeader()
                        guard described.identity(header) == last.source else { return 0 }
                        return try await source.neededRevision(of: last.name) - last.revision
                    }
                }
                copy.lagAfterPromotion = lag ?? 0
            case .unrelated:
                (copy.state, copy.problem) = (.blocked, MirrorError.keyspaceNotEmpty.description)
            case .empty, nil:
                guard let source = wanted[name] else { continue }
                if let sources, sources[source] == nil {
                    (copy.state, copy.problem) = (.blocked, MirrorError.keyspaceMissing.description)
                }
            }
            report.copies.append(copy)
        }
    }

    private func describe(
        _ copy: inout MirrorReport.Copy,
        _ found: KeyspaceTarget,
        _ sources: [String: KeyspaceDescription]?,
        _ report: inout MirrorReport
    ) async {
        let checkpoint = found.checkpoint
        (copy.isPromotable, copy.sourceName, copy.isOnEtcd) = (true, checkpoint.name, isEtcd)
        copy.positions = [
            MirrorReport.Position(copied: checkpoint.revision, sourceEnd: checkpoint.sourceRevision)
        ]
        (copy.recordedAt, copy.targetRevision) = (checkpoint.time, found.revision)
        var problem: MirrorError?
        if let sources, sources[checkpoint.name] == nil { problem = .keyspaceMissing }
        if let described = sources?[checkpoint.name] {
            let outcome = await report.readSource(settings.source.etcd) {
                [name = copy.name] (port) async throws -> Result<Int64, MirrorError> in
                do {
                    return .success(
                        try await port.withEtcd(keyspace: checkpoint.name) {
                            let head = try await described.verify(checkpoint, on: $0)
                            var needed: Int64 = head
                            if name.isPartitionName {
                                needed = max(
                                    checkpoint.revision,
                                    try await $0.neededRevision(of: name)
                                )
                            }
                            if depth == .contents {
                                try await compare(name, with: $0, needing: needed)
                            }
                            return needed
                        }
                    )
                } catch {
                    guard let error = error as? MirrorError else { throw error }
                    return .failure(error)
                }
            }
            if case .success(let revision) = outcome {
                (copy.positions[0].sourceEnd, copy.recordedAt) = (revision, nil)
            }
            if case .failure(let error) = outcome { problem = error.advising(copy: copy.name) }
        }
        if existing[copy.name]?.hasAlarm == true {
            problem = problem ?? .blocked("the target rejects writes: see 'etcdctl alarm list'")
        }
        // The rules' checkpoint also has the problems of the store's partitions.
        let isCurrent =
            copy.recordedAt == nil && copy.lag == 0 && checkpoint.isWhole
            && copy.name != StoreCopier.rulesName
        if found.isBeingPromoted {
            copy.isBeingPromoted = true
            if let problem { copy.mismatches.append(problem.description) }
            problem = .blocked("a promotion was interrupted: run it again")
        } else if (try? found.checkUntouched()) == nil {
            problem = .keyspaceWritten
        } else if let recorded = checkpoint.problem, !isCurrent {
            (problem, copy.hasRecordedBlock) = (problem ?? .blocked(recorded), true)
        }
        copy.problem = problem?.description
        // No copied rule names a partition before its first snapshot is whole.
        let unfinished: MirrorReport.State = copy.name.isPartitionName ? .pending : .incomplete
        copy.state = !checkpoint.isWhole ? unfinished : problem == nil ? .mirrored : .blocked
    }

    /// Throws `MirrorError` if the keys differ or cannot be compared.
    private func compare(
        _ name: String,
        with source: any KeyspaceAPI,
        needing needed: Int64
    ) async throws {
        do {
            try await target.withEtcd(keyspace: name) { client in
                guard case .copy(let current) = try await KeyspaceTarget.inspect(client) else {
                    return
                }
                let acceptsUnknown: Bool = settings.resyncsKeyspaces
                guard !name.isPartitionName else {
                    let check = PartitionCheck(source: source, target: current)
                    try await check.compareEpochs(acceptsUnknown: acceptsUnknown)
                    if current.checkpoint.revision >= needed { try await check.compareRows() }
                    return
                }
                let head = try await source.currentHeader().revision
                try await HistoryCheck.run(
                    source,
                    at: head,
                    against: current,
                    acceptsUnknown: acceptsUnknown
                )
                if name == StoreCopier.rulesName, current.checkpoint.name == name {
                    let change: RuleChange = try await RuleChange(from: current, to: source)
                    try await change.requireContinuation(at: target, acceptsUnknown: acceptsUnknown)
                }
            }
        } catch let error as ClientError {
            throw MirrorError.blocked("its keys could not be compared: \(error)")
        }
    }
}

extension KeyspaceTarget.Content {
    fileprivate var isMirror: Bool {
        switch self {
        case .copy, .promoted: true
        case .empty, .unrelated: false
        }
    }
}
