import Configuration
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
import NIOSSL
import RaftCore
import SystemEnvironment
import Telemetry
import Transport

/// Why a node ends by itself.
enum NodeEnding: Sendable, Equatable {
    /// Its storage cannot be trusted any longer.
    case storageFailed(String)

    /// Its disk was wiped or put back to an older copy.
    case diskRefused(String)

    /// A newer version has written what this one does not understand.
    case outdated

    /// It was removed from the cluster.
    case removed
}

/// One node, assembled and running: a shard on an event loop, its storage threads, its listeners.
final class Node: Sendable {
    let configuration: NodeConfiguration
    private let directory: DataDirectory
    private let group: MultiThreadedEventLoopGroup
    private let shard: NIOLoopBound<ShardLoop>
    private let storage: ShardStorage
    private let pools: [WorkerPool]
    private let transport: PeerTransport?
    private let listeners: [any Channel]
    private let log: Log

    private init(
        configuration: NodeConfiguration,
        directory: DataDirectory,
        group: MultiThreadedEventLoopGroup,
        shard: NIOLoopBound<ShardLoop>,
        storage: ShardStorage,
        pools: [WorkerPool],
        transport: PeerTransport?,
        listeners: [any Channel],
        log: Log
    ) {
        self.configuration = configuration
        self.directory = directory
        self.group = group
        self.shard = shard
        self.storage = storage
        self.pools = pools
        self.transport = transport
        self.listeners = listeners
        self.log = log
    }

    /// Recovers from disk, listens, and begins to take part.
    static func start(
        _ given: NodeConfiguration,
        onEnd: @escaping @Sendable (NodeEnding) -> Void
    ) async throws(CLIError) -> Node {
        let log = given.log.open(node: given.name)
        for warning in given.warnings {
            log.tell(LogRecord(.warn, warning.message, [.text("setting", warning.setting)]))
        }
        let given = try await given.admitted()
        let directory = try DataDirectory.open(for: given)
        let configuration = given.completed(origin: directory.origin, joiners: directory.others)
        let recovered = try await RecoveredStorage.recover(
            for: configuration,
            boots: directory.boots,
            incarnation: directory.incarnation
        )
        let watch = LoopWatch()
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 1, metricsDelegate: watch)
        let loop = group.next()
        let mailbox = ShardMailbox(on: loop)
        let workers = WorkerPool(name: "work")
        let codecWorkers = WorkerPool(name: "codec", isBackground: false)
        do {
            let transport = try PeerTransport.make(for: configuration, on: group, mailbox)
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
            let listeners = try await Listeners.open(
                for: configuration,
                on: group,
                shard: shard,
                log: log
            )
            if let transport { try await transport.listen(on: configuration) }
            beginLogging(to: log, configuration, damages: recovered.damages)
            return Node(
                configuration: configuration,
                directory: directory,
                group: group,
                shard: shard,
                storage: recovered.storage,
                pools: [workers, codecWorkers],
                transport: transport,
                listeners: listeners,
                log: log
            )
        } catch {
            throw Listeners.complaint(error, configuration)
        }
    }

    private static func beginLogging(
        to log: Log,
        _ configuration: NodeConfiguration,
        damages: [StorageError]
    ) {
        log.tell(configuration.started)
        for damage in damages {
            log.tell(LogRecord(.error, "damage on the disk", [.text("what", "\(damage)")]))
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

    /// Takes no more requests, hands over what it leads, answers what is under way, makes all
    /// durable, and closes.
    func stop(handsOver: Bool) async {
        for listener in listeners {
            // A listener that is closed already is as good.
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

    /// The summary printed once the node listens.
    func banner(dev isDevelopment: Bool) -> String {
        let kind = isDevelopment ? "single node" : Count.of(configuration.members.count, "node")
        let listeners = configuration.listeners.map { "  \($0.service)  \($0.address)" }
        return """
            Martlet \(Version.number)  node \(configuration.name)  data \(configuration.dataDirectory)  (\(kind))
            \(listeners.joined(separator: "\n"))
            Ready.
            """
    }
}

extension DataDirectory {
    /// The same, but that a refusal of the disk is written down before.
    fileprivate func noting(
        _ onEnd: @escaping @Sendable (NodeEnding) -> Void
    ) -> @Sendable (NodeEnding) -> Void {
        { ending in
            // If it cannot be, the others are asked again.
            if case .diskRefused(let reason) = ending { try? self.refuse(reason) }
            onEnd(ending)
        }
    }

    /// It is tried again when they change; until then damage to this disk may keep the node from
    /// starting, as it would without them.
    fileprivate func note(_ joiners: String, on workers: WorkerPool) {
        _ = workers.submit(.fresh) { try? self.note(others: joiners) }
    }
}
