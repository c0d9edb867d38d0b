import ArgumentParser
import MartletCCrash
import MartletCLISupport
import MartletNode
import MartletNodeRuntime
import MartletNodeSettings
import MartletSystemEnvironment

#if canImport(Glibc)
import Glibc
#endif

/// Runs nodes until the process is told to stop.
enum Server {
    private enum Event: Sendable {
        case stop
        case reload
        case node(NodeEnding)
    }

    /// Returns after SIGINT or SIGTERM, and throws if a node stops by itself.
    ///
    /// SIGHUP reloads the TLS files, unless `stopsOnHangup`. `announce` is called once all nodes listen.
    static func run(
        _ configurations: [NodeConfiguration],
        stopsOnHangup: Bool = false,
        announce: ([Node]) -> Void
    ) async throws {
        let (events, continuation) = AsyncStream.makeStream(of: Event.self)
        let hangup = SignalTrap([SIGHUP]) { _ in continuation.yield(stopsOnHangup ? .stop : .reload)
        }
        let trap = SignalTrap { isFirst in
            // A second signal skips the graceful shutdown; recovery does not need one.
            guard isFirst else { _exit(130) }
            continuation.yield(.stop)
        }
        defer { withExtendedLifetime((trap, hangup)) {} }
        if let first = configurations.first {
            first.log.open(node: first.name).bootstrapLoggingSystem()
            martlet_report_crashes(first.name, Version.number, first.log.format == .json)
        }
        Descriptors.raiseLimit()
        Descriptors.share(amongNodes: configurations.count)
        var nodes: [Node] = []
        for configuration in configurations {
            let node = try await Node.start(configuration, nodeCount: configurations.count) {
                continuation.yield(.node($0))
            }
            Descriptors.waitWhenExhausted { [log = node.log] reason in
                let message = "storage is waiting for a file descriptor"
                log.tell(LogRecord(.error, message, [.text("reason", reason)]))
            }
            nodes.append(node)
        }
        for node in nodes { await node.waitForRegistrationIfAlone() }
        announce(nodes)
        Output.flush()
        ServiceManager.notify(.ready, log: nodes.first?.log)
        for await event in events {
            switch event {
            case .reload:
                for node in nodes { node.reloadCertificates() }
            case .stop:
                // When a whole cluster stops, no node is left to take over leadership.
                guard await stop(nodes, handsOver: nodes.count == 1) else { throw ExitCode.failure }
                return
            case .node(.storageFailed(let reason)):
                // No graceful shutdown: data that is in memory but not on disk must not be served.
                Output.printError(NodeEnding.storageFailed(reason).error)
                exit(1)
            case .node(let ending):
                _ = await stop(nodes, handsOver: false)
                Output.printError(ending.error)
                throw ending == .outdated ? ExitCode.failure : ExitCode.removed
            }
        }
    }

    /// Returns false if a node has lost data, which it has logged.
    private static func stop(_ nodes: [Node], handsOver: Bool) async -> Bool {
        ServiceManager.notify(.stopping, log: nodes.first?.log)
        var isClean = true
        for node in nodes { isClean = await node.stop(handsOver: handsOver) && isClean }
        return isClean
    }
}

extension NodeEnding {
    fileprivate var error: CLIError {
        switch self {
        case .removed:
            CLIError(
                failure: "this node was removed from the cluster",
                cause: "a removed member's ID and data cannot be used again",
                fix:
                    "to rejoin as a new member, see \"Start over\" in docs/operations/bootstrap.md, "
                    + "and run 'martlet join HOST --token TOKEN'; without a ca-dir: "
                    + "martlet cluster add HOST:PORT, then "
                    + "martlet start --name NAME --peer HOST:PORT --join HOST:PORT --data-dir EMPTY_DIR"
            )
        case .diskRefused(let reason): .refusedDisk(reason)
        case .outdated:
            CLIError(
                failure: "version \(Version.number) is too old for its cluster",
                cause: "the other nodes use features that this version does not support",
                fix: "start a newer version on the same --data-dir; see docs/design/upgrades.md"
            )
        case .storageFailed(let reason):
            CLIError(
                failure: "the node stopped because its storage failed",
                cause: reason,
                fix: "check the disk (dmesg), then restart the node to recover"
            )
        }
    }
}
