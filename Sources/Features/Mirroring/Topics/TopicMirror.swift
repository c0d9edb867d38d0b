internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel

/// Mirrors the selected topics: it starts and stops their copiers, and runs the periodic work.
struct TopicMirror: Sendable {
    /// The state of one pair of connections.
    private struct Session {
        let source: KafkaClient
        let anonymousSource: KafkaClient
        let target: KafkaClient
        let trackers = PartitionTrackers()
        let budget = MemoryBudget(bytes: MirrorLimits.recordBytesMax)
        var reconciler: TopicReconciler
        var tenant: TenantRegions
        var exposure: TopicExposure

        /// The running topics that are read without a login.
        var anonymous: Set<String> = []

        /// The identities of both sides of each topic that has copiers.
        var running: [String: [String]] = [:]
        var promoted: Set<String> = []
    }

    private enum Progress { case steady, changed, finished }

    private let settings: MirrorSettings
    private let filter: NameFilter
    private let ports: (source: ClusterAddress.Port, target: ClusterAddress.Port)
    private let monitor: MirrorMonitor
    private let subject = MirrorMonitor.Subject(.task, "listing topics")

    init?(_ settings: MirrorSettings, _ monitor: MirrorMonitor) {
        guard let filter = settings.topics, let source = settings.source.kafka,
            let target = settings.target.kafka
        else { return nil }
        self.settings = settings
        self.filter = filter
        self.monitor = monitor
        ports = (source, target)
    }

    func run() async {
        var backoff = RetryPacer()
        while !Task.isCancelled {
            do {
                return try await ports.source.withKafkaClient { source in
                    try await ports.target.withKafkaClient { target in
                        let anonymous: KafkaClient = try ports.source.anonymous.makeKafkaClient()
                        let error = await failure { try await run(source, anonymous, target) }
                        await anonymous.close()
                        if let error { throw error }
                    }
                }
            } catch {
                monitor.report(error, of: subject)
                await backoff.wait()
            }
        }
    }

    /// Throws only if the clients need new credentials; they reconnect by themselves.
    private func run(
        _ source: KafkaClient,
        _ anonymous: KafkaClient,
        _ target: KafkaClient
    ) async throws {
        let reconciler = TopicReconciler(target: target, settings: settings, monitor: monitor)
        var session = Session(
            source: source,
            anonymousSource: anonymous,
            target: target,
            reconciler: reconciler,
            tenant: TenantRegions(at: settings.source.etcd),
            exposure: TopicExposure(settings)
        )
        let trackers = session.trackers
        let groups = GroupOffsetCopier(source: source, target: target, filter: settings.groups)
        try await withThrowingDiscardingTaskGroup { tasks in
            defer { tasks.cancelAll() }
            tasks.addTask {
                await SourcePoller(source: source, trackers: trackers, monitor: monitor).run()
            }
            tasks.addTask {
                await periodically("copying group offsets") {
                    try await groups.copy(trackers, monitor)
                }
            }
            tasks.addTask { await keepStatus(trackers, target) }
            tasks.addTask {
                await periodically("applying retention") {
                    try await RetentionFollower(source: source, target: target).trim(trackers)
                }
            }
            while !Task.isCancelled {
                var progress = Progress.steady
                var copiers: [PartitionCopier] = []
                do {
                    progress = try await refresh(&session, starting: &copiers)
                    monitor.resolve(subject)
                } catch {
                    await session.tenant.close()
                    guard error.kafkaCode != .saslAuthenticationFailed else { throw error }
                    monitor.report(error, of: subject)
                }
                for copier in copiers { tasks.addTask { await copier.run() } }
                guard progress != .finished else { break }
                await pause(progress == .changed ? .milliseconds(100) : settings.refreshInterval)
            }
        }
        await session.tenant.close()
    }

    /// A new copy's notes and new deferred settings are stored at once, because a promotion needs them.
    private func keepStatus(_ trackers: PartitionTrackers, _ target: KafkaClient) async {
        var stored: [String: [String: String]] = [:]
        func waitForChange() async {
            let deadline = ContinuousClock.now + settings.refreshInterval
            while !Task.isCancelled, ContinuousClock.now < deadline {
                await pause(.milliseconds(max(100, stored.count)))
                var current: [String: [String: String]] = [:]
                for tracker in trackers.all where tracker.partition.index == 0 {
                    let state = tracker.state
                    if state.position != nil {
                        current[tracker.partition.topic] = state.notes.deferred
                    }
                }
                defer { stored = current }
                if current.contains(where: { stored[$0.key] != $0.value }) { return }
            }
        }
        while !Task.isCancelled {
            await waitForChange()
            await reporting("storing the status") { try await storeStatus(trackers, target) }
        }
    }

    private func periodically(_ name: String, _ body: () async throws -> Void) async {
        while !Task.isCancelled {
            await pause(settings.refreshInterval)
            await reporting(name, body)
        }
    }

    private func reporting(_ name: String, _ body: () async throws -> Void) async {
        let subject = MirrorMonitor.Subject(.task, name)
        do {
            try await body()
            monitor.resolve(subject)
        } catch {
            monitor.report(error, of: subject)
        }
    }

    private func refresh(
        _ session: inout Session,
        starting copiers: inout [PartitionCopier]
    ) async throws -> Progress {
        let sources = try await TopicDescription.all(matching: filter, on: session.source)
        let copies = try await TopicDescription.all(matching: filter, on: session.target)
        let ledger = try await TopicLedger(on: session.target)
        try await session.reconciler.retention.readPermissions(on: session.target)
        let tenant =
            sources.values.contains(where: \.isOnMartlet)
            ? try await session.tenant.read() : Residency()
        let orphans = copies.values.filter {
            $0.importSource?.hasPrefix(TopicDescription.identityPrefix) == true
        }
        let names = Set(sources.keys).union(filter.literals).union(session.running.keys).union(
            orphans.map(\.name)
        )
        try await session.exposure.check(Set(sources.keys))
        let lifted = session.trackers.liftedSettings
        var progress = Progress.steady
        for name in names.sorted() {
            let subject = MirrorMonitor.Subject(.topic, name)
            do {
                guard let source = sources[name] else { throw MirrorError.topicMissing }
                guard
                    try await session.reconciler.reconcile(
                        source,
                        with: copies[name],
                        ledger,
                        tenant: tenant,
                        isExposed: session.exposure.exposed.contains(name),
                        isRunning: session.running[name] == [
                            source.identity, copies[name]?.identity ?? "",
                        ],
                        lifting: lifted[name] ?? []
                    ),
                    let copy = copies[name]
                else {
                    progress = .changed
                    continue
                }
                copiers += start(source, copy, ledger, &session)
                monitor.resolve(subject)
            } catch {
                await handle(error, of: subject, copies[name], ledger, &session)
            }
        }
        session.promoted.formIntersection(names)
        // This mirror's last status may have overwritten the promotion's.
        for name in session.promoted
        where ledger.statuses[TopicPartition(name, 0)]?.unpromotedID != nil {
            try await PartitionStatus.notePromotion(of: name, on: session.target)
        }
        session.reconciler.retain(names)
        monitor.retain(names.subtracting(session.promoted), of: .topic)
        return !names.isEmpty && names == session.promoted ? .finished : progress
    }

    private func handle(
        _ error: any Error,
        of subject: MirrorMonitor.Subject,
        _ copy: TopicDescription?,
        _ ledger: TopicLedger,
        _ session: inout Session
    ) async {
        if error is MirrorError { stop(subject.name, &session) }
        guard error as? MirrorError != .promoted else {
            if session.promoted.insert(subject.name).inserted {
                monitor.note(subject, "promoted, and no longer copied")
            }
            return
        }
        monitor.report(error, of: subject)
        guard let copy, session.running[subject.name] == nil else { return }
        await reporting("recording a problem") { [target = session.target] in
            try await ledger.record(CopyProblem(error), of: copy, on: target)
        }
    }

    /// Returns copiers for the partitions that have none.
    private func start(
        _ source: TopicDescription,
        _ copy: TopicDescription,
        _ ledger: TopicLedger,
        _ session: inout Session
    ) -> [PartitionCopier] {
        let isOpen: Bool = session.exposure.open.contains(source.name)
        if session.running[source.name] != [source.identity, copy.identity]
            || session.anonymous.contains(source.name) != isOpen
        {
            stop(source.name, &session)
        }
        if isOpen { session.anonymous.insert(source.name) }
        session.running[source.name] = [source.identity, copy.identity]
        session.promoted.remove(source.name)
        var copiers: [PartitionCopier] = []
        let notes = session.reconciler.notes(source, copy)
        for partition in source.partitions {
            if let tracker = session.trackers[partition] {
                tracker.refresh(source, notes)
                continue
            }
            let tracker = PartitionTracker(
                partition,
                of: source,
                copy: copy,
                resuming: ledger.statuses[partition]
            )
            tracker.refresh(source, notes)
            session.trackers.add(tracker)
            copiers.append(
                PartitionCopier(
                    tracker: tracker,
                    sourceIdentity: source.identity,
                    targetTopic: copy,
                    clients: (isOpen ? session.anonymousSource : session.source, session.target),
                    settings: settings,
                    budget: session.budget,
                    monitor: monitor
                )
            )
        }
        return copiers
    }

    private func stop(_ topic: String, _ session: inout Session) {
        guard session.running.removeValue(forKey: topic) != nil else { return }
        session.anonymous.remove(topic)
        session.trackers.stop(topic: topic)
        monitor.forget(MirrorMonitor.Subject(.topic, topic))
    }

    /// Stores the source's ends on the target, where `mirror promote` finds them after the source is lost.
    private func storeStatus(_ trackers: PartitionTrackers, _ target: KafkaClient) async throws {
        var offsets: [TopicPartition: GroupOffset] = [:]
        let checkpoints =
            settings.translatesOffsets
            ? try await target.groupOffsets(PartitionCheckpoint.group) : [:]
        let unstarted = monitor.unstarted
        for tracker in trackers.all {
            var state = tracker.state
            state.notes.unstarted = unstarted
            guard let source = state.source else { continue }
            let problem = monitor.problem(of: tracker.subject, partition: tracker.partition.index)
            let stored = tracker.partition.index == 0 ? checkpoints[tracker.partition] : nil
            let checkpoint = stored?.metadata.flatMap { PartitionCheckpoint(decoding: $0) }
            let status = PartitionStatus(
                sourceEnd: source.end,
                copied: state.lastCopied,
                time: state.observedAt,
                isTranslated: settings.translatesOffsets,
                problem: problem?.text,
                isBlocked: problem?.isBlocking,
                hasDiverged: state.hasDiverged,
                mayLackTombstones: state.mayLackTombstones ? true : nil,
                notes: tracker.partition.index == 0 ? state.notes : nil,
                unpromotedID: checkpoint?.isPromoted == false ? tracker.targetID.description : nil
            )
            let offset = state.position?.translate(source.end) ?? 0
            offsets[tracker.partition] = GroupOffset(offset: offset, metadata: try status.encoded)
        }
        try await target.commitOffsets(offsets, PartitionStatus.group)
    }
}
