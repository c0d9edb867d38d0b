internal import Glibc
internal import MartletEnvironment
public import MartletFormats
internal import MartletMonitoring
internal import MartletNodeRuntime
public import MartletNodeSettings
internal import MartletSystemEnvironment

extension NodeConfiguration {
    /// Connects the node's diagnostic reports to its process, disk and certificates.
    func diagnostics(
        timeline: EventTimeline,
        certificates: CertificateStore,
        storage: NodeStorage,
        workers: any Workers,
        board: ConditionBoard
    ) -> DiagnosticsService {
        let syncs = storage.shards.map(\.storage.syncs)
        let reserveBytes = storage.shards[0].layout.reserveBytes
        let process: @Sendable () -> TrafficSample.Process = { [dataDirectory] in
            TrafficSample.Process(
                cpuUs: UInt64(clamping: clock()),
                memoryBytes: ProcessStatistics.read().residentBytes,
                disk: DiskReport(of: dataDirectory, reserveBytes: reserveBytes)
            )
        }
        var sources = ReportSources(nodeName: name, timeline: timeline, workers: workers)
        sources.settings = settingRows.map {
            SettingReport(
                redacting: $0.name,
                value: $0.value?.text,
                origin: $0.source,
                isOpaque: $0.isIgnored
            )
        }
        sources.board = board
        if storage.shards.contains(where: { !$0.damages.isEmpty }) { board.noteDamage() }
        sources.process = process
        sources.cpuMicroseconds = { UInt64(clamping: clock()) }
        sources.host = { [listenerReports, memory] in
            let current = process()
            var host = HostReport()
            host.version = Version.number
            host.fsync = SyncLatencyTracker.report(of: syncs, at: SystemClock().now)
            host.disk = current.disk
            host.openFiles = ProcessStatistics.openFileCount
            host.openFilesLimit = ProcessStatistics.openFilesMax
            host.memoryBytes = current.memoryBytes
            host.memoryLimitBytes = UInt64(memory.limit.bytes)
            host.certificates = certificates.reports
            host.listeners = listenerReports
            return host
        }
        return DiagnosticsService(sources)
    }

    private var listenerReports: [ListenerReport] {
        var reports = listeners.map(weakestVariant).map {
            var report = ListenerReport(
                service: $0.service.rawValue,
                address: "\($0.address)",
                loopback: $0.address.isLoopback,
                tls: $0.tls != nil,
                authenticates: $0.requiresLogin
                    || !$0.address.isLoopback && anonymousAccess.protects($0)
            )
            report.advertised = "\($0.advertisedAddress)"
            return report
        }
        guard let peer else { return reports }
        reports.append(
            ListenerReport(
                service: "peer",
                address: "\(peer)",
                loopback: peer.isLoopback,
                tls: peerTLS != nil && !allowsPlaintext,
                authenticates: authenticatesPeers
            )
        )
        return reports
    }
}

extension Settings.Row {
    /// Where the value comes from: a flag, a variable, a file or the default.
    public var source: String {
        guard let value else { return "default" }
        return switch value.origin {
        case .flag, .environment: "\(value.origin) \(value.spelling)"
        case .file: "file \(value.origin)"
        case .builtIn: "default"
        }
    }
}

extension DiskReport {
    /// Nil if the file system cannot be measured, or reports no size.
    public init?(of path: String, reserveBytes: Int) {
        guard let disk = DiskStatistics(of: path), disk.totalBytes > 0 else { return nil }
        self.init(
            totalBytes: disk.totalBytes,
            freeBytes: disk.usableBytes,
            reserveBytes: UInt64(reserveBytes)
        )
    }
}

extension Log {
    /// A copy of this log whose records are also added to `timeline`.
    func recording(in timeline: EventTimeline) -> Log {
        var log = self
        log.observer = { timeline.add($0, atMilliseconds: SystemWallClock().milliseconds) }
        return log
    }
}
