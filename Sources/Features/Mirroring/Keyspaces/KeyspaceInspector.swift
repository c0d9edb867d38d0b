internal import MartletClientCore
internal import MartletKeyspaceModel

/// Reports on the keyspaces of a target.
struct KeyspaceInspector {
    let settings: MirrorSettings
    let target: ClusterAddress.Port
    let depth: MirrorReport.Depth

    func inspect(into report: inout MirrorReport) async throws {
        let rules = settings.keyspaces
        let existing = try await target.withEtcd { try await KeyspaceDescription.all(on: $0) }.keys
            .filter { name in rules.isEmpty || rules.contains { $0.selects(target: name) } }
        let contents = try await existing.concurrentMap(limit: Limits.concurrentCallsMax) {
            [target] name -> (String, KeyspaceTarget.Content) in
            do {
                return (
                    name,
                    try await target.withEtcd(keyspace: name) {
                        try await KeyspaceTarget.inspect($0)
                    }
                )
            } catch {
                // Among all keyspaces, one that the user may not read is not this mirror's.
                guard rules.isEmpty,
                    error.isEtcdRejection("permission denied") || error.isEtcdRejection("import")
                else { throw error }
                return (name, .unrelated)
            }
        }
        let selected = Dictionary(contents.filter { !rules.isEmpty || $0.1.isMirror }) { $1 }
        guard !rules.isEmpty || !selected.isEmpty else { return }
        let sources = await report.readSource(settings.source.etcd) { port, _ in
            try await port.withEtcd { try await KeyspaceDescription.all(on: $0) }
        }
        let stored = selected.values.flatMap(\.patterns).compactMap { KeyspaceRule($0) }
        report.keyspaceRules = rules.isEmpty ? stored : rules
        let wanted = report.keyspaceRules.resolved(among: sources?.keys.sorted() ?? [])
        for name in Set(selected.keys).union(wanted.keys).sorted() {
            var copy = MirrorReport.Copy(kind: .keyspace, name: name, state: .pending)
            switch contents.first(where: { $0.0 == name })?.1 {
            case .copy(let found): await describe(&copy, found, sources, &report)
            case .promoted: copy.state = .promoted
            case .unrelated:
                guard wanted[name] != nil else { continue }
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
        (copy.isPromotable, copy.sourceName) = (true, checkpoint.name)
        copy.positions = [
            MirrorReport.Position(copied: checkpoint.revision, sourceEnd: checkpoint.sourceRevision)
        ]
        copy.recordedAt = checkpoint.time
        var problem: MirrorError?
        if let sources, sources[checkpoint.name] == nil { problem = .keyspaceMissing }
        if let described = sources?[checkpoint.name] {
            let outcome = await report.readSource(settings.source.etcd) {
                [name = copy.name] (port, _) async throws -> Result<Int64, MirrorError> in
                do {
                    return .success(
                        try await port.withEtcd(keyspace: checkpoint.name) {
                            let head = try await described.verify(checkpoint, on: $0)
                            if depth == .contents { try await compareKeys(of: name, with: $0) }
                            return head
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
            if case .failure(let error) = outcome { problem = error }
        }
        if checkpoint.phase == .promoting {
            copy.isBeingPromoted = true
            problem = .blocked("a promotion was interrupted: run it again")
        } else if (try? found.checkUntouched()) == nil {
            problem = .keyspaceWritten
        }
        copy.problem = problem?.description
        copy.state = !checkpoint.isWhole ? .incomplete : problem == nil ? .mirrored : .blocked
    }

    /// Throws `MirrorError` if the keys differ, cannot be compared, or cannot be written.
    private func compareKeys(of name: String, with source: EtcdClient) async throws {
        do {
            try await target.withEtcd(keyspace: name) { client in
                guard case .copy(let current) = try await KeyspaceTarget.inspect(client) else {
                    return
                }
                let head = try await source.currentHeader().revision
                try await HistoryCheck.run(
                    source,
                    at: head,
                    against: current,
                    acceptsUnknown: settings.resyncsKeyspaces
                )
                guard try await client.raisedAlarms().isEmpty else {
                    throw MirrorError.blocked("the target rejects writes: see 'etcdctl alarm list'")
                }
            }
        } catch let error as ClientError {
            throw MirrorError.blocked("its keys could not be compared: \(error)")
        }
    }
}

extension KeyspaceTarget.Content {
    fileprivate var patterns: [String] {
        if case .copy(let target) = self { target.checkpoint.patterns ?? [] } else { [] }
    }

    fileprivate var isMirror: Bool {
        switch self {
        case .copy, .promoted: true
        case .empty, .unrelated: false
        }
    }
}
