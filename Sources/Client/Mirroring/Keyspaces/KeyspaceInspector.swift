internal import MartletClientCore

/// Reports on the keyspaces of a target.
struct KeyspaceInspector {
    let settings: MirrorSettings
    let target: ClusterAddress.Port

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
        let sources = await report.readSource(settings.source.etcd) { port in
            try await port.withEtcd { try await KeyspaceDescription.all(on: $0) }
        }
        let wanted = rules.resolved(among: sources?.keys.sorted() ?? [])
        for name in Set(selected.keys).union(wanted.keys).sorted() {
            var copy = MirrorReport.Copy(kind: .keyspace, name: name, state: .pending)
            switch selected[name] {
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
        copy.isPromotable = true
        copy.positions = [
            MirrorReport.Position(copied: checkpoint.revision, sourceEnd: checkpoint.sourceRevision)
        ]
        copy.recordedAt = checkpoint.time
        var problem: MirrorError?
        if let sources, sources[checkpoint.name] == nil { problem = .keyspaceMissing }
        if let described = sources?[checkpoint.name] {
            let outcome = await report.readSource(settings.source.etcd) {
                (port) async throws -> Result<Int64, MirrorError> in
                do {
                    return .success(
                        try await port.withEtcd(keyspace: checkpoint.name) {
                            try await described.verify(checkpoint, on: $0)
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
            problem = .blocked("a promotion was interrupted: run it again")
        } else if (try? found.checkUntouched()) == nil {
            problem = .keyspaceWritten
        }
        copy.problem = problem?.description
        let isWhole = checkpoint.phase == .following || checkpoint.phase == .promoting
        copy.state = !isWhole ? .incomplete : problem == nil ? .mirrored : .blocked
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
