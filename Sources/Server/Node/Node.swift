internal import MartletCacheFront
internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletMonitoring
public import MartletNodeRuntime
public import MartletNodeSettings
internal import MartletOperations
internal import MartletServices
internal import MartletSystemEnvironment
internal import NIOCore

/// Why a node stops by itself.
public enum NodeEnding: Sendable, Equatable {
    /// A write or sync failed, so its storage cannot be trusted.
    case storageFailed(String)

    /// Its disk was wiped or rolled back to an older copy.
    case diskRefused(String)

    /// A newer version has written data that this one does not understand.
    case outdated

    /// It was removed from the cluster.
    case removed
}

/// A running node: its data directory, its shards and its listeners.
///
/// It changes nothing that belongs to the whole process, such as signal handlers, resource limits or logging.
public final class Node: Sendable {
    public let configuration: NodeConfiguration
    public let log: Log
    private let certificates: CertificateStore
    private let directory: DataDirectory
    private let host: ShardHost
    private let listeners: [any Channel]

    /// Checks the TLS files, joins a cluster if needed, recovers from disk and starts to listen.
    ///
    /// `nodeCount` is the number of nodes that share this process.
    public static func start(
        _ given: NodeConfiguration,
        nodeCount: Int,
        isolation: PeerIsolation? = nil,
        onEnd: @escaping @Sendable (NodeEnding) -> Void
    ) async throws(CLIError) -> Node {
        let given = await given.omittingUnavailableListeners()
        let timeline = EventTimeline()
        let log = given.log.open(node: given.name).recording(in: timeline)
        for warning in given.warnings {
            log.tell(LogRecord(.warn, warning.message, [.text("setting", warning.setting)]))
        }
        var startup = try await NodeStartup(
            given,
            nodeCount: nodeCount,
            on: SystemMachine(),
            log: log
        )
        startup.configuration.pools = MemoryPools(totalBytes: given.memory.totalBytes)
        startup.configuration.initialAdminPassword =
            try InitialAdmin.password(for: startup.configuration, in: startup.directory)
        let configuration = startup.configuration
        let recovered = try await NodeStorage.recover(
            for: configuration,
            in: startup.directory,
            cipher: startup.keys?.cipher,
            log: log
        )
        try configuration.markStarted()
        do {
            let node = try await Node(startup, recovered, log, timeline, isolation, onEnd)
            beginLogging(to: log, configuration, storage: recovered)
            return node
        } catch {
            throw error as? CLIError
                ?? CLIError(
                    failure: "node \(given.name) cannot start",
                    cause: "\(error)",
                    fix: "see 'martlet start --help'"
                )
        }
    }

    private init(
        _ startup: NodeStartup,
        _ recovered: NodeStorage,
        _ log: Log,
        _ timeline: EventTimeline,
        _ isolation: PeerIsolation?,
        _ onEnd: @escaping @Sendable (NodeEnding) -> Void
    ) async throws {
        let (configuration, directory) = (startup.configuration, startup.directory)
        let host: ShardHost
        do {
            host = ShardHost(
                configuration,
                founders: configuration.guardedFounders(in: directory),
                log: log,
                timeline: timeline,
                recovered: recovered,
                certificates: startup.certificates,
                tokens: startup.tokens,
                tiering: try configuration.tieringSettings(
                    unlocked: startup.keys,
                    shardCount: recovered.shards.count,
                    log: log
                ),
                backupOptions: try configuration.backupOptions(
                    acceptsTokens: startup.tokens != nil,
                    diskReserveBytes: recovered.layout.reserveBytes
                ),
                isolation: isolation,
                tracing: try configuration.startTracing(log: log)
            )
        } catch {
            recovered.close()
            throw error
        }
        var listeners: [any Channel] = []
        do {
            for shard in recovered.map.shards {
                let onEnd = directory.noting(onEnd)
                try await host.start(shard, from: recovered, in: directory, log: log, onEnd: onEnd)
            }
            host.services.initialAdmin.start(on: host.services.authenticator.node, log: log)
            await host.policies.settle()
            listeners = try await Listeners(
                shards: host.shards,
                http: host.http,
                gates: host.gates,
                services: host.services,
                xds: host.xds,
                directory: configuration.makeDirectory(),
                policies: host.policies,
                plaintext: startup.certificates.plaintext,
                receiveBuffers: configuration.receiveBufferBudget,
                kafkaSocketBytes: configuration.kafkaSocketBytes
            )
            .open(startup.certificates.listeners)
            if let peer = configuration.peer { try await host.transport?.listen(on: peer) }
        } catch {
            await Listeners.close(listeners)
            await host.stop(freesShards: true)
            throw error
        }
        self.listeners = listeners
        await Self.startBackups(on: host, configuration)
        self.configuration = configuration
        self.certificates = startup.certificates
        self.log = log
        self.directory = directory
        self.host = host
    }

    private static func startBackups(on host: ShardHost, _ configuration: NodeConfiguration) async {
        await host.backups.cleanUpAfterRestart()
        if let schedule = configuration.backupSchedule {
            let interval = Duration.nanoseconds(schedule.intervalNanoseconds)
            await host.backups.schedule(every: interval, keeping: schedule.keptCount)
        }
    }

    private static func beginLogging(
        to log: Log,
        _ configuration: NodeConfiguration,
        storage: NodeStorage
    ) {
        log.tell(configuration.started(shardCount: storage.map.count))
        log.tell(configuration.memory.logRecord)
        for damage in storage.shards.flatMap(\.damages) {
            log.tell(LogRecord(.error, "found corrupt data on disk", [.text("what", "\(damage)")]))
        }
    }

    /// Waits until this node knows that all members have every feature, or the task is cancelled.
    public func waitForNewestLevel() async {
        await waitForMetadata { $0?.haveAllStarted == true && $0?.level == .newest }
    }

    /// Lets a node without peers register, which `/readyz` requires; a full disk can prevent that.
    public func waitForRegistrationIfAlone() async {
        guard configuration.firstPeers.isEmpty else { return }
        let deadline = ContinuousClock.now + .seconds(3)
        await waitForMetadata {
            $0?.hasStarted(configuration.id) == true && !host.services.initialAdmin.isPending
                || deadline < .now
        }
    }

    private func waitForMetadata(until isDone: (MetadataImage?) -> Bool) async {
        let node = host.shards[ShardID.home.number].localNode
        while !Task.isCancelled, !isDone(await node.metadata()) {
            try? await Task.sleep(for: .milliseconds(20))
        }
    }

    /// Reads the TLS files again, whether or not they seem to have changed.
    public func reloadCertificates() { certificates.reload() }

    /// Stops accepting connections, transfers leadership, finishes requests, syncs and closes.
    ///
    /// The node's memory and its directory's lock are left to the exit of the process. It returns false
    /// if acknowledged writes of the cache could not be flushed.
    public func stop(handsOver: Bool) async -> Bool {
        let lostEarlier = host.services.cache.lostWriteCount
        if lostEarlier > 0 {
            // Neither a scrape nor the health check may have seen them yet.
            let message = "write-back keys were lost while the node ran"
            log.tell(LogRecord(.warn, message, [LogRecord.Field("keys", .number(lostEarlier))]))
        }
        await Listeners.close(listeners)
        await host.drain(transfersLeadership: handsOver)
        await host.stop(freesShards: false)
        let lost = host.services.cache.lostWriteCount - lostEarlier
        if lost > 0 {
            let message =
                "unflushed write-back keys are lost: their keyspace is full or unavailable"
            log.tell(LogRecord(.error, message, [LogRecord.Field("keys", .number(lost))]))
        }
        log.tell(LogRecord(.info, "stopped"))
        return lost == 0
    }

    /// Stops a node whose process goes on, after which another can use its ports and directory.
    ///
    /// Unless `isGraceful`, it neither transfers leadership nor answers pending requests.
    public func close(isGraceful: Bool) async {
        await Listeners.close(listeners)
        if isGraceful { await host.drain(transfersLeadership: true) }
        await host.stop(freesShards: true)
        directory.unlock()
        log.tell(LogRecord(.info, "stopped"))
    }
}

extension DataDirectory {
    /// Wraps `onEnd` so that a rejection of the disk is recorded first.
    fileprivate func noting(
        _ onEnd: @escaping @Sendable (NodeEnding) -> Void
    ) -> @Sendable (NodeEnding) -> Void {
        { ending in
            // If this write fails, the next start asks the peers again.
            if case .diskRefused(let reason) = ending { try? self.refuse(reason) }
            onEnd(ending)
        }
    }
}
