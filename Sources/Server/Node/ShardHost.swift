internal import MartletCacheFront
internal import MartletEnvironment
internal import MartletGroups
internal import MartletKafkaFront
internal import MartletModel
internal import MartletMonitoring
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletOperations
internal import MartletServices
internal import MartletStorage
internal import MartletSystemEnvironment
internal import NIOCore
internal import NIOPosix

/// The threads of a node, and the runtime that runs on them.
///
/// Each shard has an event loop and two storage threads. The worker pools and the peer transport are shared.
final class ShardHost: Sendable {
    let runtime: NodeRuntime
    let group: MultiThreadedEventLoopGroup

    /// Indexed by shard.
    let shards: [ShardLoop]
    let transport: PeerTransport?
    let http: HTTPFront
    let gates: ConnectionGates
    let policies: ListenerPolicy
    let backups: BackupJobs
    let services: NodeServices
    let xds: XDSServer?
    private let configuration: NodeConfiguration
    private let founders: [NodeID]?
    private let certificates: CertificateStore
    private let storage: [StorageThreads]
    private let watermarks: JournalWatermarks
    private let exporter: OTLPExporter?
    private let health = NodeHealthService()
    private let isolation: PeerIsolation?
    private let schemaIDs = SchemaIDLookup()
    private let meter = ServiceMeter()
    private let valueBlocks: BlockCache
    private let watch = LoopWatch()
    private let workers = WorkerPool(name: "work")
    private let codecWorkers = WorkerPool(name: "codec", isBackground: false)
    private let reportWorkers = WorkerPool(name: "report", isBackground: false)

    /// These pools mostly wait for the disk, so they have more threads.
    private let applyWorkers = WorkerPool(name: "apply", isBackground: false, threadCount: 4)
    private let readWorkers = WorkerPool(name: "read", isBackground: false, threadCount: 4)
    private let roundWorkers = WorkerPool(name: "round", isBackground: false, threadCount: 4)

    init(
        _ configuration: NodeConfiguration,
        founders: [NodeID]?,
        log: Log,
        timeline: EventTimeline,
        recovered: NodeStorage,
        certificates: CertificateStore,
        tokens: OIDCVerifier?,
        tiering: TieringSettings,
        backupOptions: BackupJobs.Options,
        isolation: PeerIsolation?,
        tracing: (shared: NodeTracing, exporter: OTLPExporter)?
    ) {
        (self.isolation, self.certificates) = (isolation, certificates)
        (self.configuration, self.founders) = (configuration, founders)
        (storage, watermarks) = (recovered.shards.map(\.storage), recovered.watermarks)
        valueBlocks = BlockCache(bytesMax: configuration.memory.valueBlockBytes)
        DecompressionGate.shared.charge(to: configuration.pools)
        group = MultiThreadedEventLoopGroup(numberOfThreads: storage.count, metricsDelegate: watch)
        let shards = group.makeIterator().enumerated().map { ShardLoop(ShardID($0), on: $1) }
        (self.shards, exporter) = (shards, tracing?.exporter)
        let settings = configuration.runtimeSettings(verifying: tokens, tracing?.shared, log: log)
        let (backupMetrics, serviceMetrics) = (BackupMetrics(), ServiceMetrics())
        let diagnostics = configuration.diagnostics(
            timeline: timeline,
            certificates: certificates,
            storage: recovered,
            workers: reportWorkers,
            board: health.board
        )
        let cache = configuration.cacheNode(shardCount: shards.count, longRounds: roundWorkers)
        cache.longRoundMemory.charge(to: configuration.pools)
        let fronts =
            configuration.fronts(
                diagnostics,
                meter,
                tiering: health.observing(tiering),
                schemas: schemaIDs,
                shardCount: shards.count,
                log: log
            )
            + [backupMetrics.front, serviceMetrics.front, cache.front] + configuration.xdsFronts
        runtime = NodeRuntime(settings, shardCount: shards.count, fronts: fronts) {
            shards[$0.number].wake()
        }
        let home = shards[ShardID.home.number]
        gates = ConnectionGates(configuration, shardCount: shards.count, log: log)
        policies = ListenerPolicy(configuration)
        let node = home.localNode
        backups = BackupJobs(node, runtime, backupOptions, metrics: backupMetrics, log: log)
        services = NodeServices(configuration, node: node, runtime: runtime, cache: cache, log: log)
        services.report(to: serviceMetrics, meter)
        xds = configuration.xdsServer(services, home: home, metrics: serviceMetrics, log: log)
        schemaIDs.attach(services.schemas)
        let jobs = JobWatch(node, runtime, backupMetrics, cache, certificates, tokens)
        health.start(configuration, diagnostics, jobs, metrics: serviceMetrics, log: log)
        http = configuration.httpFront(runtime, services, backups: backups, log: log)
        transport = PeerTransport.make(
            for: configuration,
            tls: certificates.peer,
            on: shards.map(\.loop),
            runtime: runtime,
            home: home,
            isolation: isolation
        )
    }

    /// The budgets of the services that run outside the shards.
    private var memoryGauges: [MemoryGauge] {
        let gauges = [http.memoryGauge, services.cache.memoryGauge, services.schemas.memoryGauge]
        return xds.map { gauges + [$0.memoryGauge] } ?? gauges
    }

    /// Starts a shard from its recovered state; `onEnd` is called if the shard stops the node.
    func start(
        _ id: ShardID,
        from recovered: NodeStorage,
        in directory: DataDirectory,
        log: Log,
        onEnd: @escaping @Sendable (NodeEnding) -> Void
    ) async throws {
        try await shards[id.number].start { [self] scheduler in
            Scheduler.hasten()
            let (path, cipher) = (configuration.dataDirectory, storage[id.number].cipher)
            let blocks = valueBlocks
            let environment = ShardEnvironment(
                scheduler: scheduler,
                storage: ThreadedStorage(
                    storage[id.number],
                    records: RecordWorkers(
                        root: path,
                        shard: id,
                        cipher: cipher,
                        workers: workers
                    ),
                    in: path,
                    mailbox: runtime.mailbox(of: id)
                ),
                network: (transport?.network(of: id)).map { isolation?.filtering($0) ?? $0 },
                clock: SystemClock(),
                wallClock: SystemWallClock(),
                random: SystemRandomSource(),
                workers: workers,
                codecWorkers: codecWorkers,
                values: ValueEnvironment(readers: readWorkers, appliers: applyWorkers) {
                    FileValueSource(
                        $1,
                        of: $0,
                        root: path,
                        shard: id,
                        cipher: cipher,
                        blocks: blocks
                    )
                },
                observer: ServerObserver(
                    of: id,
                    dataDirectory: path,
                    log: log,
                    loop: watch,
                    board: health.board,
                    housekeeping: id == .home ? housekeeping(in: directory) : nil,
                    onFirstErasure: { [workers] in
                        let record = ErasureRecord(of: id, in: directory)
                        _ = workers.submit(.fresh) { try? record.save() }
                    },
                    onEnd: onEnd
                )
            )
            let shard = recovered.shards[id.number].shard(
                of: configuration,
                map: recovered.map,
                resources: recovered.resources
            )
            if id == .home {
                transport?.screenPeers(by: ClusterDirectories(of: shard, founders: founders))
            }
            return ShardRuntime(shard, of: runtime, environment: environment)
        }
        guard id == .home else { return }
        health.board.watch(memoryGauges)
        health.homeShardStarted()
    }

    /// Transfers leadership if asked to, and answers pending requests.
    func drain(transfersLeadership: Bool) async {
        health.stop()
        await backups.stop()
        await services.cache.leave()
        await withCheckedContinuation { continuation in
            runtime.beginShutdown(transfersLeadership: transfersLeadership) {
                continuation.resume()
            }
        }
    }

    /// Closes all connections, syncs, and stops every thread.
    ///
    /// A process that is about to exit saves time if it does not free the shards.
    func stop(freesShards: Bool) async {
        health.stop()
        await backups.stop()
        await xds?.stop()
        await schemaIDs.stop()
        await services.stop()
        await http.shutdown()
        for shard in shards { await shard.stopTicking() }
        if let transport { _ = try? await transport.stop().get() }
        runtime.close()
        for threads in storage { threads.stop() }
        watermarks.sync()
        workers.stop()
        codecWorkers.stop()
        reportWorkers.stop()
        applyWorkers.stop()
        readWorkers.stop()
        roundWorkers.stop()
        if freesShards { for shard in shards { shard.freeWhenLoopEnds() } }
        _ = try? await group.shutdownGracefully()
        await exporter?.stop()
    }

    private func housekeeping(in directory: DataDirectory) -> ServerObserver.Housekeeping {
        let peers = PeerDirectory(configuration, transport, founders: founders) {
            [workers] joiners in
            // A failed write is retried when the peers change. Until then, a node with a damaged disk
            // may not find peers to repair from.
            _ = workers.submit(.fresh) { try? directory.note(others: joiners) }
        }
        let closePorts = { [policies, workers] (shard: Shard) in
            guard policies.closeInherited(on: shard) else { return }
            let ports = policies.anonymousAccess.inherited.joined(separator: ",")
            // A failed write is retried at the next start.
            _ = workers.submit(.fresh) { try? directory.note(anonymous: ports) }
        }
        let regulator = MemoryRegulator(configuration.pools, purgingOn: reportWorkers)
        regulator.addCache(bytesMax: valueBlocks.bytesMax, trim: valueBlocks.trim)
        regulator.addCache(
            bytesMax: configuration.memory.bufferBytes,
            trim: services.schemas.trimCache
        )
        // Volatile keys count, so that the other caches make room for them, but have a limit of their own.
        regulator.addCache(bytesMax: configuration.cache.memoryBytes) {
            [cache = services.cache] _ in
            cache.storedBytes()
        }
        return ServerObserver.Housekeeping(
            peers: peers,
            transport: transport,
            http: http,
            certificates: certificates,
            memory: MemoryMonitor(configuration.memory),
            regulator: regulator,
            closePorts: closePorts,
            exposure: ExposureWarning(configuration, policies),
            startup: StartupLog(transport: transport)
        )
    }
}

extension NodeServices {
    fileprivate func report(to metrics: ServiceMetrics, _ meter: ServiceMeter) {
        metrics.add(flags.writeMetrics)
        metrics.add(discovery.writeMetrics)
        meter.attach(takeDNSQueries: discovery.dnsQueries.take, cacheBytes: cache.byteCount)
    }
}
