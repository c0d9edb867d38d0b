internal import MartletController
internal import MartletEnvironment
internal import MartletFormats
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// The copies from which a worker makes a node's report.
struct ReportInputs: Sendable {
    var shards: [ShardInspection] = []
    var traffic: TrafficReport?
    var metrics: String?

    private let query: ReportQuery
    private let image: MetadataImage
    private let boot: UInt64
    private let copiedAt: Instant
    private let timeMilliseconds: Int64
    private let uptimeMilliseconds: Int64
    private let supportedLevel: Int
    private let diskPressure: DiskPressure
    private let keyMemory: KeyMemory?
    private let hasEtcdAuthentication: Bool
    private let slowRequests: SlowRequestLog
    private let cluster: ClusterConditions?

    /// Copies the home shard's part.
    init(_ query: ReportQuery, _ context: FrontContext, startedAt: Instant) {
        let shard = context.shard
        self.query = query
        image = shard.metadata ?? MetadataImage()
        boot = shard.boots
        copiedAt = context.clock.now
        timeMilliseconds = context.wallClock.milliseconds
        uptimeMilliseconds = Int64((context.clock.now.number - startedAt.number) / 1_000_000)
        supportedLevel = Int(shard.controlPlane.upgrade.supportedLevel(of: shard.node)?.number ?? 0)
        diskPressure = shard.diskPressure
        keyMemory = shard.keyspaces.memory
        hasEtcdAuthentication = shard.keyspace(.defaultKeyspace)?.isGuarded == true
        slowRequests = context.slowRequests
        cluster =
            query.includes(.conditions) ? ClusterConditions(context, image, for: query.tenant) : nil
    }

    func report(_ sources: ReportSources) -> NodeReport {
        let names = ClusterNames(image: image)
        var report = NodeReport()
        for section in query.sections {
            switch section {
            case .host:
                report.host = host(completing: sources.host())
                report.host?.memoryUses = MemoryConditions.uses(of: gauges(sources.board), image)
            case .conditions: report.conditions = conditions(adding: sources.board)
            case .transactions: report.transactions = transactions
            case .traffic: report.traffic = sample(sources)
            case .trafficHistory:
                report.trafficHistory = sources.history.intervals(of: query.tenant, at: copiedAt)
            case .events:
                report.events = sources.timeline.report(node: sources.nodeName, names: names)
            case .settings:
                report.settings =
                    sources.settings
                    + image.clusterSettings.map {
                        SettingReport(redacting: $0.name, value: $0.value, origin: "cluster")
                    }
            case .groups: report.groups = groups(names)
            case .metrics: report.metrics = metrics
            case .slowRequests:
                report.slowRequests = slowRequests.recent().map {
                    SlowRequestReport($0, node: sources.nodeName)
                }
            }
        }
        return report
    }

    private func gauges(_ board: ConditionBoard) -> [MemoryGauge] {
        board.memoryGauges + shards.flatMap(\.memoryGauges)
    }

    private func conditions(adding board: ConditionBoard) -> [Condition] {
        var all = board.conditions + (cluster?.all ?? [])
        all += MemoryConditions.all(of: gauges(board), image)
        all += KeyShares.conditions(of: shards.map(\.keyShares), keyMemory, image.tenancy)
        for shard in shards {
            all += shard.conditions + (shard.mirrors?.conditions(atMs: timeMilliseconds) ?? [])
            all += shard.hotSpots?.conditions ?? []
        }
        if let id = query.tenant {
            guard let tenant = image.tenancy[id]?.name else { return [] }
            all = all.filter { $0.tenant == tenant } + shortages(of: tenant)
        }
        // Other tenants must not crowd out what decides the exit code of `cluster health`.
        all.sort { $0.tenant == TenantName.ofDefault && $1.tenant != TenantName.ofDefault }
        return Dictionary(grouping: all, by: \.check).values.flatMap { same in
            (same.filter { $0.severity == .critical } + same.filter { $0.severity != .critical })
                .prefix(DiagnosticsLimits.conditionsPerCheckMax)
        }
    }

    /// What a tenant, which may not see the node's measurements, is told about them.
    private func shortages(of tenant: String) -> [Condition] {
        var measured = host(completing: HostReport())
        if measured.keyMemory?.tenant != tenant { measured.keyMemory?.tenantBytes = 0 }
        return measured.shortages
    }

    private func host(completing process: HostReport) -> HostReport {
        var host = process
        host.supportedLevel = supportedLevel
        host.timeMs = timeMilliseconds
        host.uptimeMs = uptimeMilliseconds
        host.shards = shards.count
        host.diskPressure =
            switch diskPressure {
            case .normal: "normal"
            case .low: "low"
            case .exhausted: "exhausted"
            }
        host.storageFull = shards.contains(where: \.isStorageFull)
        host.damagedGroups = shards.reduce(0) { $0 + $1.damagedGroupCount }
        host.deletionPaused = image.hasDeletionPause
        host.requiresAuthentication = image.tenancy.requiresAuthentication
        host.hasEtcdAuthentication = hasEtcdAuthentication
        host.keyMemory = keyMemory.map(describe)
        return host
    }

    private func describe(_ memory: KeyMemory) -> KeyMemoryReport {
        let (usage, limit) = (memory.usage, memory.limitBytes)
        let (tenant, held) = usage.largest
        let room = image.tenancy.holder(of: tenant).available(
            limit: limit,
            used: usage.bytes,
            held: held
        )
        var report = KeyMemoryReport(usedBytes: UInt64(usage.bytes), limitBytes: UInt64(limit))
        report.tenant = image.tenancy[tenant]?.name ?? "\(tenant)"
        report.tenantBytes = UInt64(held)
        report.tenantLimitBytes = UInt64(clamping: held + room)
        return report
    }

    private func sample(_ sources: ReportSources) -> TrafficSample {
        var sample = TrafficSample(boot: boot, uptimeMs: uptimeMilliseconds)
        if let traffic { sample.add(traffic, image, for: query.tenant) }
        if query.tenant == nil { sample.process = sources.process() }
        return sample
    }

    private var transactions: [OpenTransactionReport] {
        let all = shards.flatMap(\.transactions).sorted {
            $0.idleMilliseconds > $1.idleMilliseconds
        }
        return all.prefix(DiagnosticsLimits.transactionsMax).compactMap { transaction in
            image.partition(of: transaction.group).map { topic, partition in
                OpenTransactionReport(
                    topic: topic.name,
                    partition: partition,
                    producer: transaction.open.producerID.number,
                    startOffset: transaction.open.firstOffset.number,
                    idleMs: transaction.idleMilliseconds
                )
            }
        }
    }

    private func groups(_ names: ClusterNames) -> [GroupReport] {
        let replicas = shards.flatMap(\.replicas).sorted { $0.group < $1.group }
        return replicas.prefix(DiagnosticsLimits.groupsMax).map { replica in
            let status = replica.status
            var report = GroupReport(group: replica.group.number, name: names[replica.group])
            report.shard = replica.shard.number
            report.leader = status.leader.map { names[$0] }
            report.term = status.term.number
            report.lastIndex = status.lastIndex.number
            report.lastTerm = status.lastTerm.number
            report.durableIndex = status.durableIndex.number
            report.commitIndex = status.commitIndex.number
            report.appliedIndex = status.appliedIndex.number
            report.voters = replica.members?.voters.map { names[$0] } ?? []
            report.outgoingVoters = replica.members?.outgoingVoters.map { names[$0] } ?? []
            report.learners = replica.members?.learners.map { names[$0] } ?? []
            report.damaged = status.isDamaged
            return report
        }
    }
}

extension SlowRequestReport {
    fileprivate init(_ request: SlowRequest, node: String) {
        self.init(
            timeMs: request.time,
            node: node,
            protocol: request.protocol,
            method: request.method,
            durationMs: request.durationMilliseconds,
            status: request.status
        )
        tenant = request.tenant.isEmpty ? nil : request.tenant
        user = request.user
        resource = request.resource.isEmpty ? nil : request.resource
        traceId = request.traceID
    }
}
