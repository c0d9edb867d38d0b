internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletModel

/// Copies one keyspace until it is promoted.
struct KeyspaceCopier: Sendable {
    let sourceName: String
    let targetName: String
    let ports: (source: ClusterAddress.Port, target: ClusterAddress.Port)
    let settings: MirrorSettings
    let monitor: MirrorMonitor

    var subject: MirrorMonitor.Subject { MirrorMonitor.Subject(.keyspace, targetName) }

    /// The services recognize a copy of their keyspace by its checkpoint key, and need no revisions.
    ///
    /// A durable partition derives the IDs of its collections from them.
    private var keepsRevisions: Bool {
        targetName.isPartitionName || settings.keepsRevisions && !targetName.hasPrefix("__martlet")
    }

    func run() async {
        var backoff = RetryPacer()
        var isRecorded = false
        while !Task.isCancelled {
            let start = ContinuousClock.now
            do {
                try await withCopy { source, described, target in
                    guard [sourceName, targetName].allSatisfy({ $0 == StoreCopier.rulesName })
                    else {
                        return try await copy(from: source, described, to: target)
                    }
                    try await StoreCopier(rules: self, source: source, described: described).run(
                        target
                    )
                }
            } catch {
                guard error as? MirrorError != .promoted else {
                    monitor.forget(subject)
                    return monitor.note(subject, "promoted, and no longer copied")
                }
                var cause: any Error = error.isOversizedRequest ? MirrorError.valueTooLarge : error
                if error.failureReason == .noSpace { cause = MirrorError.targetFull(error) }
                if let known = cause as? MirrorError { cause = known.advising(copy: targetName) }
                let problem = CopyProblem(cause)
                // Only once, because the write interrupts another mirror that may be healthy.
                if problem != monitor.problem(of: subject) { isRecorded = false }
                monitor.report(cause, of: subject)
                if problem.isBlocking, !isRecorded {
                    isRecorded = await failure { try await record(problem) } == nil
                }
            }
            if ContinuousClock.now - start > .seconds(10) { backoff.reset() }
            await backoff.wait()
        }
    }

    /// Stores a problem in the checkpoint, for reports that cannot read the source.
    func record(_ problem: CopyProblem) async throws {
        try await ports.target.withEtcd(keyspace: targetName) { client in
            guard case .copy(var target) = try await usableContent(client) else { return }
            try await target.record(problem: problem.text)
        }
    }

    /// Runs `body` with the source and its verified copy, which is created if necessary.
    ///
    /// The target comes first, so that a promotion is noticed while the source is unreachable.
    func withCopy<Value>(
        _ body: (any KeyspaceAPI, KeyspaceDescription, KeyspaceTarget) async throws -> Value
    ) async throws -> Value {
        let existing = try await ports.target.keyspaces()
        if existing[targetName] != nil {
            _ = try await ports.target.withEtcd(keyspace: targetName) {
                try await usableContent($0)
            }
        } else if existing.values.contains(where: { $0.summary == nil }) {
            throw MirrorError.blocked(
                "etcd has one keyspace: copy to it with --keyspaces \(sourceName)=default"
            )
        }
        let reader: ClusterAddress.Port = try await reader()
        let described = try await enforceResidency()
        return try await ports.target.withEtcd(keyspace: targetName) { targetClient in
            try await reader.withEtcd(keyspace: sourceName) { source in
                let target = try await open(
                    targetClient,
                    existing[targetName],
                    from: source,
                    described
                )
                return try await body(source, described, target)
            }
        }
    }

    /// Throws if the source was replaced, or its regions or its logins now forbid the copy.
    func recheck(_ described: KeyspaceDescription) async throws {
        _ = try await reader()
        try described.requireSame(as: await enforceResidency())
    }

    private func reader() async throws -> ClusterAddress.Port {
        try await settings.reader(ofKeyspace: sourceName, copiedTo: targetName, ports)
    }

    func usableContent(_ client: any KeyspaceAPI) async throws -> KeyspaceTarget.Content {
        let content = try await KeyspaceTarget.inspect(client)
        switch content {
        case .promoted: throw MirrorError.promoted
        case .unrelated: throw MirrorError.keyspaceNotEmpty
        case .empty: break
        case .copy(let target):
            guard !target.isBeingPromoted else { throw MirrorError.promoted }
            try target.checkUntouched()
        }
        return content
    }

    private func open(
        _ client: any KeyspaceAPI,
        _ existing: KeyspaceDescription?,
        from source: any KeyspaceAPI,
        _ described: KeyspaceDescription
    ) async throws -> KeyspaceTarget {
        switch try await usableContent(client) {
        case .copy(var target):
            guard target.keepsRevisions || !keepsRevisions else {
                throw MirrorError.blocked(
                    "the copy was started without --keep-revisions: copy to a new keyspace"
                )
            }
            let head = try await described.verify(target.checkpoint, on: source)
            // A partition has no history to compact, and `StoreCopier` checks its epochs.
            guard !targetName.isPartitionName else { return target }
            try await HistoryCheck.run(
                source,
                at: head,
                against: target,
                acceptsUnknown: settings.resyncsKeyspaces
            )
            // Before any write, because the target may be full.
            var compaction = CompactionFollower(
                source: source,
                target: client,
                monitor: monitor,
                name: targetName,
                keepsRevisions: target.keepsRevisions
            )
            if target.checkpoint.isWhole || !target.keepsRevisions { await compaction.advance() }
            let current = labelled(target.checkpoint, described)
            if current != target.checkpoint { try await target.write([], current) }
            return target
        case .empty(let revision):
            let identity = described.identity(try await source.currentHeader())
            if existing?.identity(try await client.currentHeader()) == identity,
                !targetName.isPartitionName, try await Self.isSameKeyspace(source, client)
            {
                throw MirrorError.blocked("the source and the target are the same keyspace")
            }
            var checkpoint = KeyspaceCheckpoint(source: identity, name: sourceName)
            if keepsRevisions {
                try await Self.checkRevisionsCanBeKept(from: source, on: client, at: revision)
                checkpoint.keepsRevisions = true
            }
            return try await KeyspaceTarget.claim(
                client,
                at: revision,
                as: labelled(checkpoint, described)
            )
        case .promoted, .unrelated: throw CheckpointConflict()
        }
    }

    private static func checkRevisionsCanBeKept(
        from source: any KeyspaceAPI,
        on target: any KeyspaceAPI,
        at revision: Int64
    ) async throws {
        do {
            try await target.updateMirror(MirrorUpdate())
        } catch {
            guard let code = (error as? ClientError)?.status?.code, [3, 6, 12].contains(code)
            else { throw error }
            throw MirrorError.blocked(
                "--keep-revisions needs a target that runs this version of Martlet"
            )
        }
        guard revision == 1 else {
            throw MirrorError.blocked("the target has revisions of its own: copy to a new keyspace")
        }
        guard try await source.range(RangeRequest(key: MirrorKeys.checkpoint)).kvs.isEmpty else {
            throw MirrorError.blocked(
                "the source is a copy that does not keep revisions: promote it first"
            )
        }
    }

    private func labelled(
        _ checkpoint: KeyspaceCheckpoint,
        _ source: KeyspaceDescription
    ) -> KeyspaceCheckpoint {
        var result = checkpoint
        let selection = settings.storedSelection
        (result.patterns, result.topics) = (selection?.keyspaces, selection?.topics)
        result.incarnation = source.incarnation
        return result
    }

    /// Clusters that were founded with the same member names can share an ID, but not a random lease.
    private static func isSameKeyspace(
        _ source: any KeyspaceAPI,
        _ target: any KeyspaceAPI
    ) async throws -> Bool {
        let id = Int64.random(in: 1..<Int64.max)
        try await target.call(LeaseGrantRequest(ttl: 60, id: id))
        let seen = try await source.call(LeaseTimeToLiveRequest(id: id))
        try await target.call(LeaseRevokeRequest(id: id))
        return seen.grantedTTL > 0
    }

    /// Creates the target keyspace if necessary, within the source's regions, and describes the source.
    private func enforceResidency() async throws -> KeyspaceDescription {
        let (described, residency) = try await ports.source.withEtcd {
            (client) async throws -> (KeyspaceDescription, Residency) in
            guard let found = try await KeyspaceDescription.all(on: client)[sourceName] else {
                throw MirrorError.keyspaceMissing
            }
            guard found.summary != nil else { return (found, Residency()) }
            let ofTenant = try await Residency.ofTenant(client)
            return (found, found.residency.intersection(ofTenant))
        }
        try await ports.target.withEtcd { try await place(on: $0, within: residency) }
        return described
    }

    private func place(on client: any KeyspaceAPI, within residency: Residency) async throws {
        let existing = try await KeyspaceDescription.all(on: client)[targetName]
        if let existing {
            guard existing.summary != nil else {
                return try residency.check(declared: settings.targetRegion)
            }
            if residency.contains(existing.residency) { return }
        }
        guard residency.regions?.isEmpty != true else {
            throw residency.violation("no cluster may store it")
        }
        do {
            if existing == nil {
                let policy =
                    residency.regions == nil ? nil : KeyspacePolicy(regions: residency.list)
                _ = try await client.createKeyspace(targetName, policy: policy)
                monitor.note(subject, "created on the target")
            } else {
                _ = try await client.setKeyspacePolicy(targetName, regions: residency.list)
            }
        } catch {
            guard residency.regions != nil, !error.isTransient else { throw error }
            throw residency.violation(error.description)
        }
    }

    private func copy(
        from source: any KeyspaceAPI,
        _ described: KeyspaceDescription,
        to target: KeyspaceTarget
    ) async throws {
        var writer = KeyspaceWriter(
            source: source,
            target: target,
            monitor: monitor,
            subject: subject
        )
        var needsFullCopy = target.checkpoint.phase == .copying
        while true {
            do {
                if needsFullCopy {
                    // The keys were checked on this connection, which a rollback would have closed.
                    let head = try await described.verify(writer.target.checkpoint, on: source)
                    // A restore in place keeps it open, and changes the identity.
                    // Another node may not have applied it yet, but a keyspace's own user cannot list here.
                    var current = try? await KeyspaceDescription.all(on: source)[sourceName]
                    if current == nil { current = try await enforceResidency() }
                    try described.requireSame(as: current)
                    if target.keepsRevisions {
                        monitor.observe(sourceEnd: head, of: subject)
                        let copy = SnapshotCopy(
                            source: source,
                            isEtcd: described.summary == nil,
                            name: targetName
                        )
                        try await copy.run(into: &writer.target, at: ports.target)
                    } else {
                        try await FullCopy.run(&writer, at: head)
                    }
                }
                try await follow(source, described, &writer)
            } catch {
                guard error.isCompaction || error is SnapshotCopy.Needed else { throw error }
                let cause =
                    error.isCompaction
                    ? "the source has compacted revisions that were not copied"
                    : "a revision is too large for one request"
                let remedy = target.keepsRevisions ? "copying a snapshot" : "comparing all keys"
                monitor.note(subject, "\(cause): \(remedy)")
                // A write that was cancelled with the watch may have been applied.
                guard case .copy(let current) = try await usableContent(target.client) else {
                    throw CheckpointConflict()
                }
                (writer.target, needsFullCopy) = (current, true)
            }
        }
    }

    /// Applies the source's revisions until something fails.
    private func follow(
        _ source: any KeyspaceAPI,
        _ described: KeyspaceDescription,
        _ writer: inout KeyspaceWriter
    ) async throws {
        let feed = RevisionFeed(
            after: writer.target.checkpoint.revision,
            keepsRevisions: writer.target.keepsRevisions
        )
        let (initial, monitor, subject) = (writer.target, monitor, subject)
        let start = writer
        monitor.observe(copied: initial.checkpoint.revision, of: subject)
        let tasks = await withTaskGroup(of: (error: (any Error)?, writer: KeyspaceWriter?).self) {
            group in
            group.addTask {
                let error = await failure {
                    try await feed.watch(source, isEtcd: described.summary == nil)
                }
                return (error, nil)
            }
            group.addTask {
                let error = await failure { try await supervise(source, described, feed, initial) }
                return (error, nil)
            }
            group.addTask {
                var writer = start
                let error = await failure {
                    try await Self.drain(feed, of: described, into: &writer)
                }
                return (error, writer)
            }
            var results: [(error: (any Error)?, writer: KeyspaceWriter?)] = []
            for await result in group {
                results.append(result)
                group.cancelAll()
            }
            return results
        }
        writer = tasks.compactMap(\.writer).first ?? start
        throw tasks.first?.error ?? CancellationError()
    }

    private static func drain(
        _ feed: RevisionFeed,
        of described: KeyspaceDescription,
        into writer: inout KeyspaceWriter
    ) async throws {
        var writtenAt = ContinuousClock.now
        for await _ in feed.arrivals {
            while case let revisions = feed.take(), !revisions.isEmpty {
                // A watch of etcd goes on after its client has lost the right to read.
                if described.summary == nil { _ = try await writer.source.currentHeader() }
                try await writer.apply(revisions, sourceRevision: feed.latest)
                writer.monitor.observe(
                    copied: writer.target.checkpoint.revision,
                    of: writer.subject
                )
                writtenAt = .now
            }
            guard feed.latest == writer.target.checkpoint.revision else { continue }
            try await writer.target.record(problem: nil)
            if writtenAt.duration(to: .now) >= MirrorLimits.confirmationInterval {
                try await writer.target.confirm()
                writtenAt = .now
            }
        }
    }

    /// Notices what a silent watch would not: a dead connection, a promotion, a compaction and new restrictions.
    private func supervise(
        _ source: any KeyspaceAPI,
        _ described: KeyspaceDescription,
        _ feed: RevisionFeed,
        _ initial: KeyspaceTarget
    ) async throws {
        var checkedAt = ContinuousClock.now
        var leasesDueAt = checkedAt
        var problem = initial.checkpoint.problem
        var compaction = CompactionFollower(
            source: source,
            target: initial.client,
            monitor: monitor,
            name: targetName,
            keepsRevisions: initial.keepsRevisions
        )
        while true {
            let known = feed.latest
            let revision = try await source.currentHeader().revision
            guard revision >= known else { throw MirrorError.keyspaceRewound }
            feed.observe(latest: revision)
            monitor.observe(sourceEnd: revision, of: subject)
            if case .copy(let current) = try await usableContent(initial.client) {
                // Another mirror has recorded a problem, which the next attempt clears.
                guard [nil, problem].contains(current.checkpoint.problem) else {
                    throw CheckpointConflict()
                }
                problem = current.checkpoint.problem
            }
            await compaction.advance()
            if initial.keepsRevisions, ContinuousClock.now >= leasesDueAt {
                try await LeaseCopier(source: source).reconcile(initial.client)
                leasesDueAt = .now + settings.refreshInterval
            }
            if ContinuousClock.now - checkedAt > settings.refreshInterval
                * MirrorLimits.refreshesPerCheck
            {
                try await recheck(described)
                checkedAt = .now
            }
            try await Task.sleep(for: .seconds(1))
            monitor.resolve(subject)
            feed.wake()
        }
    }
}
