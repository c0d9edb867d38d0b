import NodeSettings
import Bytes
import Controller
import Environment
import EtcdFront
import Groups
import Journal
import Keyspace
import Model
import NIOCore
import NIOPosix
import RaftCore
import SystemEnvironment
import Telemetry
import Transport

/// Why a node stops by itself.
enum NodeEnding: Sendable, Equatable {
    /// A write or sync failed, so its storage cannot be trusted.
    case storageFailed(String)

    /// Its disk was wiped or rolled back to an older copy.
    case diskRefused(String)

    /// A newer version has written data that this one does not understand.
    case outdated

    /// It was removed from the cluster.
    case removed
}

/// A running node: a shard on an event loop, its storage threads and its listeners.
final class Node: Sendable {
    let configuration: NodeConfiguration
    let certificates: CertificateStore
    let log: Log
    private let directory: DataDirectory
    private let storage: ShardStorage
    private let group: MultiThreadedEventLoopGroup
    private let shard: NIOLoopBound<ShardLoop>
    private let pools: [WorkerPool]
    private let transport: PeerTransport?
    private let listeners: [any Channel]

    /// Checks the TLS files, joins a cluster if needed, recovers from disk and starts to listen.
    static func start(
        _ given: NodeConfiguration,
        onEnd: @escaping @Sendable (NodeEnding) -> Void
    ) async throws(CLIError) -> Node {
        let log = given.log.open(node: given.name)
        for warning in given.warnings {
            log.tell(LogRecord(.warn, warning.message, [.text("setting", warning.setting)]))
        }
        let certificates = try CertificateStore(given, log: log)
        let given = try await given.admitted(tls: certificates.peer)
        let directory = try DataDirectory.open(for: given)
        let configuration = given.completed(origin: directory.origin, joiners: directory.others)
        let recovered = try await RecoveredStorage.recover(
            for: configuration,
            boots: directory.boots,
            incarnation: directory.incarnation
        )
        do {
            let node = try await Node(configuration, certificates, directory, recovered, log, onEnd)
            beginLogging(to: log, configuration, damages: recovered.damages)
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
        _ configuration: NodeConfiguration,
        _ certificates: CertificateStore,
        _ directory: DataDirectory,
        _ recovered: RecoveredStorage,
        _ log: Log,
        _ onEnd: @escaping @Sendable (NodeEnding) -> Void
    ) async throws {
        let watch = LoopWatch()
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 1, metricsDelegate: watch)
        let loop = group.next()
        let mailbox = ShardMailbox(on: loop)
        let workers = WorkerPool(name: "work")
        let codecWorkers = WorkerPool(name: "codec", isBackground: false)
        let transport = PeerTransport.make(
            for: configuration,
            tls: certificates.peer,
            on: group,
            mailbox
        )
        let shard = try await loop.submit {
            Scheduler.hasten()
            let shard = ShardLoop(
                recovered.shard(of: configuration),
                configuration: configuration,
                loop: loop,
                storage: recovered.storage,
                transport: transport,
                workers: workers,
                codecWorkers: codecWorkers,
                noteJoiners: { directory.note($0, on: workers) },
                telemetry: NodeTelemetry(
                    configuration,
                    log: log,
                    loop: watch,
                    transport: transport,
                    onEnd: directory.noting(onEnd)
                )
            )
            shard.start(mailbox: mailbox)
            return NIOLoopBound(shard, eventLoop: loop)
        }.get()
        let listeners = try await Listeners(shard: shard, log: log).open(
            certificates.listeners,
            on: group
        )
        if let peer = configuration.peer { try await transport?.listen(on: peer) }
        self.configuration = configuration
        self.certificates = certificates
        self.log = log
        self.directory = directory
        self.group = group
        self.shard = shard
        self.transport = transport
        self.listeners = listeners
        storage = recovered.storage
        pools = [workers, codecWorkers]
    }

    private static func beginLogging(
        to log: Log,
        _ configuration: NodeConfiguration,
        damages: [StorageError]
    ) {
        log.tell(configuration.started)
        for damage in damages {
            log.tell(LogRecord(.error, "found corrupt data on disk", [.text("what", "\(damage)")]))
        }
        Descriptors.waitWhenExhausted { reason in
            log.tell(
                LogRecord(
                    .error,
                    "storage is waiting for a file descriptor",
                    [.text("reason", reason)]
                )
            )
        }
    }

    /// Stops accepting connections, transfers leadership, finishes requests, syncs and closes.
    func stop(handsOver: Bool) async {
        for listener in listeners {
            // It may be closed already.
            _ = try? await listener.close()
        }
        let shard = shard
        _ = try? await group.next().flatSubmit { shard.value.retire(handsOver: handsOver) }.get()
        if let transport { _ = try? await transport.stop().get() }
        storage.stop()
        for pool in pools { pool.stop() }
        _ = try? await group.shutdownGracefully()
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

    /// A failed write is retried when the peers change.
    ///
    /// Until then, a node with a damaged disk may not find peers to repair from.
    fileprivate func note(_ joiners: String, on workers: WorkerPool) {
        _ = workers.submit(.fresh) { try? self.note(others: joiners) }
    }
}
