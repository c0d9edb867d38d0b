internal import MartletGroups
internal import MartletModel
internal import MartletMonitoring
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletOperations
internal import MartletPeerWire
internal import MartletSystemEnvironment

/// Logs a shard's events, stops the node on the fatal ones, and adds the process's metrics.
final class ServerObserver: ShardObserver {
    /// The node-wide housekeeping, which runs on the home shard's ticks.
    struct Housekeeping {
        let peers: PeerDirectory
        let transport: PeerTransport?
        let http: HTTPFront
        let certificates: CertificateStore
        var memory: MemoryMonitor
        let regulator: MemoryRegulator
        let closePorts: (Shard) -> Void
        var exposure: ExposureWarning
        var startup: StartupLog
    }

    private let shardLabel: String
    private let dataDirectory: String
    private let log: Log
    private let loop: LoopWatch
    private let board: ConditionBoard
    private var housekeeping: Housekeeping?

    /// Nil once it has been called.
    private var onFirstErasure: (() -> Void)?
    private let onEnd: @Sendable (NodeEnding) -> Void

    /// `onEnd` is called when the node must stop.
    init(
        of shard: ShardID,
        dataDirectory: String,
        log: Log,
        loop: LoopWatch,
        board: ConditionBoard,
        housekeeping: Housekeeping?,
        onFirstErasure: @escaping () -> Void,
        onEnd: @escaping @Sendable (NodeEnding) -> Void
    ) {
        shardLabel = Exposition.labels([("shard", "\(shard)")])
        self.dataDirectory = dataDirectory
        self.log = log
        self.loop = loop
        self.board = board
        self.housekeeping = housekeeping
        self.onFirstErasure = onFirstErasure
        self.onEnd = onEnd
    }

    func didTick(_ shard: Shard) {
        if onFirstErasure != nil, shard.counters.erasurePasses > 0 { onFirstErasure.take()?() }
        housekeeping?.peers.passTick(of: shard)
        if let warning = housekeeping?.peers.checkNames(on: shard) { log.tell(warning) }
        if let warning = housekeeping?.memory.tick(shard) { log.tell(warning) }
        housekeeping?.regulator.tick(shard)
        housekeeping?.closePorts(shard)
        if let warning = housekeeping?.exposure.tick(shard) { log.tell(warning) }
        if let record = housekeeping?.startup.tick(shard) { log.tell(record) }
    }

    func report(_ event: RuntimeEvent) {
        switch event {
        case .shard(let fact):
            log.tell(fact.record)
            board.note(fact)
            if case .storageFailed(let reason) = fact { onEnd(.storageFailed(reason)) }
            if case .diskRefused(let reason) = fact { onEnd(.diskRefused(reason)) }
            if case .outdated = fact { onEnd(.outdated) }
        case .peer(let fact):
            if let warning = housekeeping?.peers.observe(fact) { log.tell(warning) }
            if let record = fact.record { log.tell(record) }
            if case .removed = fact { onEnd(.removed) }
            if case .recognized(let node, let isSame) = fact {
                onEnd(.recognized(by: node, withSameDirectory: isSame))
            }
        case .diskPressureChanged(let pressure, let availableBytes):
            logChange(to: pressure, availableBytes: availableBytes)
        case .outdated:
            log.tell(LogRecord(.error, "stopping because the cluster requires a newer version"))
            onEnd(.outdated)
        case .clusterTooOld:
            let message = "leaving the cluster, which is too old for a node of this version"
            let fix =
                "upgrade the cluster first, or add a node of its release; see docs/operations/upgrade.md"
            log.tell(LogRecord(.error, message, [.text("fix", fix)]))
        case .nodeDead(let name):
            let message = "node is dead, rebuilding its replicas where possible"
            log.tell(LogRecord(.warn, message, [.text("peer", name)]))
        case .movesStarted(let count, let reason):
            let fields: [LogRecord.Field] = [
                .number("moves", UInt64(count)), .text("reason", reason),
            ]
            log.tell(LogRecord(.info, "starting replica moves", fields))
        case .purgedEarly(let item, let reason):
            let fields: [LogRecord.Field] = [.text("item", item), .text("reason", reason)]
            log.tell(LogRecord(.warn, "purged an item from the trash before its deadline", fields))
        case .kafkaListenerMissing:
            let message = "the cluster has topics, but this node has no Kafka listener: add --kafka"
            log.tell(LogRecord(.error, message))
        }
    }

    func writeMetrics(of shard: Shard, into page: inout Exposition) {
        page.write(.loopHolds, loop.histogram)
        page.write(.shardCPU) { $0.add(shardLabel, real: SystemClock.threadCPUSeconds) }
        guard let housekeeping else { return }
        page.write(.build, labelled: Version.number)
        page.writeDroppedFrames(to: shard.peers) {
            housekeeping.transport?.droppedFrameCount(for: $0) ?? 0
        }
        housekeeping.memory.writeMetrics(of: shard, into: &page)
        housekeeping.certificates.writeMetrics(into: &page)
        housekeeping.certificates.plaintext?.writeMetrics(into: &page)
        page.writeProcess()
        // The etcd front has written its own connections to this metric, and merging adds to them.
        var http = Exposition()
        http.write(.connections, UInt64(housekeeping.http.connectionCount))
        page.merge(http)
    }

    private func logChange(to pressure: DiskPressure, availableBytes: UInt64) {
        let (level, message): (LogLevel, String) =
            switch pressure {
            case .normal: (.info, "disk space recovered, accepting records")
            case .low: (.warn, "disk space is low, rejecting producers")
            case .exhausted:
                (
                    .error,
                    "disk reserve is exhausted, not replicating records; keys and offsets may be rejected"
                )
            }
        let fields: [LogRecord.Field] = [
            .text("path", dataDirectory), .number("free_bytes", availableBytes),
        ]
        log.tell(LogRecord(level, message, fields))
    }
}
