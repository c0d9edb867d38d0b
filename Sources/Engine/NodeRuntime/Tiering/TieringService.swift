internal import MartletController
internal import MartletEnvironment
public import MartletGroups
public import MartletModel
internal import MartletStorage
internal import MartletStreams

/// Tiered storage on one shard: it runs the jobs of the partitions that the shard leads, and serves
/// reads of records that are only in the object store.
///
/// It keeps no durable state. Every change is a `RemoteLogCommand`, and a job that fails or is
/// interrupted leaves only orphans, which a sweep deletes.
public final class TieringService {
    /// Lets any thread run a closure on the service's shard.
    public typealias Poster = @Sendable (@escaping @Sendable (TieringService) -> Void) -> Void

    /// What this node remembers about a partition during one term of its leadership.
    private final class Leadership {
        let term: Term
        var sweeps: SweepSchedule
        var isBusy = false

        /// The first remote segment at the last look; a change means that objects have expired.
        var firstSegment: RemoteSegment.ID?

        /// The first offset that is not uploaded, and since when it has been there.
        var pending: (offset: Offset, since: Int64)?

        /// Uploads and rewrites alternate, so that neither starves the other.
        var prefersRewrite = false

        /// See `TieringPlanner.compactionTarget`.
        var compactionTarget = Offset.zero

        /// Less than a segment is uploaded once per check, or steady writes would make tiny objects.
        var mayUploadRest = true
        var backlog = Backlog()
        var uploadTimes: UploadTimes = UploadTimes()
        var remoteBytes = 0
        var unencryptedBytes = 0

        /// The last manifest that this leader wrote.
        var published: ManifestJob.Version?

        /// Whether that was the previous job; constant changes must not starve the other jobs.
        var hasJustPublished = false

        /// The permission to give up records at the last look; only a change since then counts.
        var acceptedLoss: AcceptedLoss?

        init(term: Term, sweeps: SweepSchedule) {
            self.term = term
            self.sweeps = sweeps
        }
    }

    let context: TieringContext
    private let reader: RemoteReader
    private let archive: RemoteArchive
    private let probe: SharedStoreProbe
    private let deletedTopics: DeletedTopicSweeper
    private var led: [GroupID: Leadership] = [:]

    /// The partitions that wait for a job slot, each once.
    private var queue: [GroupID] = []
    private var jobCount = 0
    private var hasStore = false
    private var nextCleanup = Instant.zero

    public init(
        _ environment: FrontContext,
        settings: TieringSettings,
        host: any TieringHost,
        post: @escaping Poster
    ) {
        context = TieringContext(environment, settings: settings, host: host, post: post)
        let share = settings.cacheBytes / environment.shard.map.count
        reader = RemoteReader(context, cacheBytes: max(share, settings.shardCacheBytesMin))
        probe = SharedStoreProbe(context)
        deletedTopics = DeletedTopicSweeper(context)
        archive = RemoteArchive(context)
        environment.shard.partitions.repairs.archive = archive
    }

    /// Like `Shard.read(_:of:for:)`, but across both tiers; `completion` may be called at once.
    ///
    /// It gets `Refusal.groupDamaged` if the store is down or an object is damaged.
    public func read(
        _ query: RecordQuery,
        of group: GroupID,
        completion: @escaping (CompletionResult) -> Void
    ) {
        reader.read(query, of: group, completion: completion)
    }

    /// A topic wants to be tiered: gives the cluster its namespace in the store, if it has none.
    public func prepare() {
        if context.shard.id == .home { context.identity.chooseNamespace() }
    }

    /// Looks for work in a partition; the front calls it periodically for each one on the shard.
    public func check(_ group: GroupID, isTiered: Bool) {
        guard context.keys != nil, let term = context.shard.servingTerm(group),
            let partition = context.shard.partition(group),
            isTiered || partition.remote.generation > 0
        else { return }
        if led[group]?.term != term {
            led[group] = Leadership(
                term: term,
                sweeps: SweepSchedule(context.settings.sweepNanoseconds)
            )
            led[group]?.acceptedLoss = context.shard.metadata?.acceptedLoss(in: group)
            queue.removeAll { $0 == group }
        }
        guard let state = led[group] else { return }
        measure(partition, of: group, state, isTiered: isTiered)
        state.mayUploadRest = true
        enqueue(group, state)
    }

    public func tick() {
        guard let keys = context.keys else { return }
        context.tick()
        reader.tick()
        probe.tick(keys) { [unowned self] in
            if context.shard.id == .home { context.identity.assign(keys) }
            for (group, state) in led.sorted(by: { $0.key < $1.key }) { enqueue(group, state) }
        }
        hasStore = hasStore || context.identity.state != .unused
        guard hasStore else { return }
        if context.shard.id == .home { deletedTopics.tick(keys) }
        startJobs()
        guard context.now >= nextCleanup else { return }
        nextCleanup = context.now + TieringLimits.cacheIdleNanoseconds
        led = led.filter { context.shard.servingTerm($0.key) == $0.value.term }
        reader.removeIdle()
    }

    public func writeMetrics(into page: inout Exposition) {
        let counters = context.counters
        let states = led.filter { context.shard.servingTerm($0.key) == $0.value.term }.values
        page.write(.tieredBytes, UInt64(states.reduce(0) { $0 + $1.remoteBytes }))
        page.write(.tieredLagBytes, UInt64(states.reduce(0) { $0 + $1.backlog.byteCount }))
        page.write(.tieredUnencryptedBytes, UInt64(states.reduce(0) { $0 + $1.unencryptedBytes }))
        page.write(.tieredUploadedBytes, counters.uploadedBytes)
        page.write(.tieredDownloadedBytes, counters.downloadedBytes)
        page.write(.tieredDeletedObjects, counters.deletedObjects)
        page.write(.tieredStoreErrors, counters.storeErrors)
        page.write(.tieredDamagedObjects, counters.damagedObjects)
        page.write(.tieredCacheBytes, UInt64(reader.cache.byteCount))
        page.write(.tieredCacheHits, counters.cacheHits)
        page.write(.tieredCacheMisses, counters.cacheMisses)
        page.write(.tieredPaused, isTrue: context.keys != nil && !probe.isShared)
    }

    private func measure(
        _ partition: Partition,
        of group: GroupID,
        _ state: Leadership,
        isTiered: Bool
    ) {
        let start = partition.uploadStartOffset
        state.uploadTimes.note(partition, at: context.wallTime)
        state.remoteBytes = partition.remote.segments.reduce(0) { $0 + $1.byteCount }
        state.unencryptedBytes = partition.remote.segments.reduce(0) {
            $0 + ($1.encryptionKey == nil ? $1.byteCount : 0)
        }
        guard isTiered, start < partition.highWatermark,
            let manifest = context.shard.partitions.segments(of: group)
        else {
            (state.pending, state.backlog) = (nil, Backlog())
            return
        }
        let since =
            state.pending.flatMap { $0.offset == start ? $0.since : nil } ?? context.wallTime
        state.pending = (start, since)
        state.backlog = Backlog(of: partition, manifest, since: since)
    }

    private func enqueue(_ group: GroupID, _ state: Leadership) {
        guard !state.isBusy else { return }
        state.isBusy = true
        queue.append(group)
    }

    private func startJobs() {
        // A job reads one block at a time, and a commit may have to wait for each read in flight.
        let limit = context.shard.engine.journal.isCoordinationActive ? 1 : TieringLimits.jobsMax
        while jobCount < limit, !queue.isEmpty, let keys = context.keys {
            let group = queue.removeFirst()
            guard let state = led[group] else { continue }
            let scope = LeaderScope(context: context, group: group, term: state.term, keys: keys)
            jobCount += 1
            if !startJob(in: scope, state) {
                jobCount -= 1
                state.isBusy = false
            }
        }
    }

    /// After a failure the partition waits for its next check.
    private func finishJob(
        _ result: Result<Void, TieringError>,
        in scope: LeaderScope,
        _ state: Leadership
    ) {
        jobCount -= 1
        state.isBusy = false
        if case .failure(let error) = result {
            context.report(error)
            return state.sweeps.requestSoon(after: context.now)
        }
        if led[scope.group] === state { enqueue(scope.group, state) }
        startJobs()
    }

    /// Returns false if there is nothing to do.
    private func startJob(in scope: LeaderScope, _ state: Leadership) -> Bool {
        guard let partition = scope.partition, let policy = scope.policy else { return false }
        measure(partition, of: scope.group, state, isTiered: policy.mode == .copy)
        let done: Then<Void> = { [unowned self] in finishJob($0, in: scope, state) }
        if startSalvage(in: scope, state, then: done) { return true }
        if startManifest(of: partition, in: scope, state, then: done) { return true }
        if startSweep(of: partition, in: scope, state, then: done) { return true }
        switch policy.mode {
        case .readOnly:
            return probe.isShared
                && startEncryption(partition, policy, in: scope, state, then: done)
        case .discard:
            guard !partition.remote.segments.isEmpty else { return false }
            let command = RemoteLogCommand.discard(generation: partition.remote.generation)
            scope.propose(command, confirming: policy, then: done)
            return true
        case .copy:
            guard probe.isShared else { return false }
            var planner = TieringPlanner(
                partition: partition,
                policy: policy,
                backlog: state.backlog,
                settings: context.settings,
                now: context.wallTime,
                compactionTarget: state.compactionTarget,
                uploadTimes: state.uploadTimes
            )
            if context.shard.metadata?.level(amongPeers: context.shard.peers) ?? .first
                < .safeDefaults
            {
                planner.compactedSegmentsMax = RemoteLogCommand.olderReplacementsMax
            }
            return startCopying(planner, in: scope, state, then: done)
        }
    }

    /// `topic accept-loss` keeps renewing its permission, so one that it left behind starts nothing.
    private func startSalvage(
        in scope: LeaderScope,
        _ state: Leadership,
        then done: @escaping Then<Void>
    ) -> Bool {
        let current = context.shard.metadata?.acceptedLoss(in: scope.group)
        guard exchange(&state.acceptedLoss, with: current) != current, probe.isShared,
            let offsets = current?.offsets,
            let first = scope.partition?.remote.segments(from: offsets.lowerBound).first,
            first.baseOffset < offsets.upperBound
        else { return false }
        SalvageJob.run(scope, accepted: offsets, from: offsets.lowerBound, then: done)
        return true
    }

    private func startManifest(
        of partition: Partition,
        in scope: LeaderScope,
        _ state: Leadership,
        then done: @escaping Then<Void>
    ) -> Bool {
        let yields =
            state.hasJustPublished && state.published?.generation == partition.remote.generation
        state.hasJustPublished = false
        guard !yields, let topic = context.shard.metadata?.partition(of: scope.group)?.topic,
            state.published != ManifestJob.Version(partition, of: topic, context.settings)
        else { return false }
        let job = ManifestJob(
            scope: scope,
            done: onSuccess(else: done) {
                (state.published, state.hasJustPublished) = ($0, true)
                done(.success(()))
            }
        )
        job.run()
        return true
    }

    private func startSweep(
        of partition: Partition,
        in scope: LeaderScope,
        _ state: Leadership,
        then done: @escaping Then<Void>
    ) -> Bool {
        let first = partition.remote.segments.first?.id
        let hasExpired = state.firstSegment != nil && state.firstSegment != first
        state.firstSegment = first
        guard partition.remote.generation > 0 else { return false }
        let rules = DeletionRules(context, for: scope.group)
        let isDue = state.sweeps.take(at: context.now, under: rules)
        guard isDue || hasExpired else { return false }
        let job = SweepJob(.leader(scope), context, scope.keys, rules: rules, isComplete: isDue) {
            result in
            switch try? result.get() {
            case .fenced: state.sweeps.requestNow()
            case .waiting: state.sweeps.wait(under: rules, from: scope.context.now)
            case .clean, nil: break
            }
            done(result.map { _ in })
        }
        job.run()
        return true
    }

    private func startCopying(
        _ planner: TieringPlanner,
        in scope: LeaderScope,
        _ state: Leadership,
        then done: @escaping Then<Void>
    ) -> Bool {
        let partition = planner.partition
        if let start = planner.localStart {
            let segments = partition.remote.segments(from: partition.localStartOffset)
                .prefix(TieringLimits.segmentsTrimmedMax).prefix { $0.endOffset <= start }
            scope.verify(segments, else: done) {
                scope.propose(.trimLocal(before: segments.last?.endOffset ?? start), then: done)
            }
            return true
        }
        let local = context.shard.partitions.segments(of: scope.group)?.compaction
        let uploads =
            planner.needsUpload && local?.tombstonesEnd == partition.compaction.tombstonesEnd
            && (state.mayUploadRest || planner.backlog.byteCount >= planner.segmentBytes)
        if !uploads || state.prefersRewrite, startRewrite(planner, in: scope, state, then: done) {
            state.prefersRewrite = false
            return true
        }
        guard uploads else { return false }
        guard partition.remote.generation > 0 else {
            // From now on the partition's leaders look for orphans, even if no upload succeeds.
            scope.propose(.fence(generation: 0), then: done)
            return true
        }
        state.prefersRewrite = true
        if planner.backlog.byteCount < planner.segmentBytes { state.mayUploadRest = false }
        let job = UploadJob(scope, of: partition, segmentBytes: planner.segmentBytes, then: done)
        scope.verify(partition.remote.segments.suffix(1), else: done, job.run)
        return true
    }

    private func startRewrite(
        _ planner: TieringPlanner,
        in scope: LeaderScope,
        _ state: Leadership,
        then done: @escaping Then<Void>
    ) -> Bool {
        let compacted = planner.segmentsToCompact
        guard let segments = compacted ?? planner.segmentsToMerge else {
            return startEncryption(planner.partition, planner.policy, in: scope, state, then: done)
        }
        state.compactionTarget = compacted?.last?.endOffset ?? .zero
        let job = RewriteJob(
            scope,
            segments,
            of: planner.partition,
            policy: planner.policy,
            compacts: compacted != nil
        ) { result in
            if case .success = result { state.sweeps.requestNow() }
            done(result)
        }
        scope.verify([], else: done, job.run)
        return true
    }

    /// Rewrites one plaintext segment, chosen at random so that a damaged one blocks no other.
    private func startEncryption(
        _ partition: Partition,
        _ policy: TieringPolicy,
        in scope: LeaderScope,
        _ state: Leadership,
        then done: @escaping Then<Void>
    ) -> Bool {
        guard context.settings.encrypts, state.unencryptedBytes > 0 else { return false }
        let all = partition.remote.segments
        let plain = all.indices.filter { all[$0].encryptionKey == nil }
        let index = plain[Int(context.environment.random.next() % UInt64(plain.count))]
        let job = RewriteJob(
            scope,
            all[index...index],
            of: partition,
            policy: policy,
            compacts: false
        ) {
            if case .success = $0, plain.count == 1 { state.sweeps.requestNow() }
            done($0)
        }
        scope.verify([], else: done, job.run)
        return true
    }
}
