import ArgumentParser
import MartletCLISupport
import MartletClusterCommands
import MartletHost
import MartletNode
import MartletServerCommands
import MartletServiceCommands
import MartletStorageCommands

#if canImport(Glibc)
import Glibc
#endif

/// Parses the command line, runs the command and reports its failure.
@main
enum Program {
    static func main() async {
        StandardStreams.reserveClosed()
        var code = ExitCode.success
        let words = MisplacedOptions.reordered(ByteArgument.commandLine)
        do {
            try await run(ServerCommands.forwardingSettings(in: words))
            PendingEffects.report()
        } catch {
            code = report(error, in: words)
        }
        exit(StandardStreams.finish(with: code).rawValue)
    }

    private static func report(_ error: any Error, in words: [String]) -> ExitCode {
        switch error {
        case let code as ExitCode: return code
        case let failure as CommandFailure:
            var error: CLIError = failure.error
            if let denial = failure.denial {
                // The suggested commands are for an admin.
                Hints.complete { HintCompleter(words: words, carriesLogin: false).completing($0) }
                error = CommandPermissions.explain(denial, error, in: words) ?? error
            }
            Output.printError(error)
            return failure.exitCode
        case let error as CLIError:
            Output.printError(error)
            return .usage
        default:
            let code = Martlet.exitCode(for: error)
            if code != .success {
                Output.printError(ParserMessage.explain(error, in: words))
            } else if case let text = Martlet.fullMessage(for: error), !text.isEmpty {
                print(CompletionScript.corrected(text))
            }
            return code
        }
    }

    /// Stays on the main thread, so that a completion can wait for a task.
    private static func parse(_ words: [String]) throws -> any ParsableCommand {
        try Martlet.parseAsRoot(words)
    }

    private static func run(_ words: [String]) async throws {
        if words == [ProductTables.flag] { return try Output.send(ProductTables.json()) }
        try ByteArgument.requireText(Array(words.prefix(1)))
        let (named, path) = try CommandPath.check(words, under: Martlet.self)
        do throws(CLIError) {
            if !(named is any TakesBytes.Type) { try ByteArgument.requireText(words) }
        } catch {
            // A node exits with 1 for every path that it cannot use.
            throw CommandFailure(error, named == ServerCommands.start ? .failure : .usage)
        }
        var command: any ParsableCommand
        do {
            command = try parse(words)
        } catch {
            if Martlet.exitCode(for: error) != .success, named.configuration.subcommands.isEmpty {
                try MisplacedOptions.checkKnown(words, to: named, at: path)
            }
            throw error
        }
        try ByteArgument.requireText(words, except: (command as? any TakesBytes)?.data ?? [])
        for warning in RepeatedOptions.warnings(in: words, of: type(of: command)) {
            Output.warn(warning)
        }
        Hints.complete { HintCompleter(words: words).completing($0) }
        if var command = command as? any AsyncParsableCommand {
            try await command.run()
        } else {
            try command.run()
        }
    }
}

/// The root command.
struct Martlet: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "martlet",
        abstract: "A key-value store, event log and cache for etcd, Kafka and Redis clients.",
        discussion: """
            First steps:
              martlet start --dev          run one local node without configuration
              martlet kv put hello world   (or: etcdctl put hello world)
              martlet topic create orders && martlet produce orders hello
              redis-cli set greeting hello
              martlet demo                 run three local nodes
              sudo martlet init            start a secured cluster, which other machines join
              martlet context --help       save a cluster's endpoints and credentials

            Shell completion: martlet --generate-completion-script bash|zsh|fish
            """,
        version: Version.text,
        groupedSubcommands: [
            CommandGroup(
                name: "Node",
                subcommands: [
                    ClusterCommands.initialize, ClusterCommands.join, ServerCommands.start,
                    ServerCommands.config, ServerCommands.demo,
                    ServerCommands.recover,
                ]
            ),
            CommandGroup(
                name: "Key",
                subcommands: [
                    StorageCommands.kv, StorageCommands.keyspaces, StorageCommands.leases,
                    StorageCommands.alarms,
                ]
            ),
            CommandGroup(
                name: "Stream",
                subcommands: [
                    StreamCommands.topics, StreamCommands.produce, StreamCommands.consume,
                    StreamCommands.consumerGroups, StreamCommands.queues, StreamCommands.schema,
                    StreamCommands.query,
                ]
            ),
            CommandGroup(
                name: "Application service",
                subcommands: [ServiceCommands.cache, ServiceCommands.flag, ServiceCommands.service]
            ),
            CommandGroup(
                name: "Access and security",
                subcommands: [
                    ClusterCommands.users, ClusterCommands.tenants, ClusterCommands.acls,
                    ClusterCommands.quota, ClusterCommands.certs, StorageCommands.encryption,
                    ClusterCommands.audit,
                ]
            ),
            CommandGroup(
                name: "Cluster management",
                subcommands: [
                    ClusterCommands.cluster, ClusterCommands.apply, ClusterCommands.diff,
                    ClusterCommands.export,
                ]
            ),
            CommandGroup(
                name: "Backup and migration",
                subcommands: [
                    StorageCommands.backup, StorageCommands.snapshot, StorageCommands.trash,
                    StreamCommands.mirror, StorageCommands.objectStore,
                ]
            ),
            CommandGroup(
                name: "Diagnosis and sizing",
                subcommands: [
                    ClusterCommands.doctor, ClusterCommands.top, ClusterCommands.debug,
                    BenchCommands.bench, BenchCommands.plan,
                ]
            ),
            CommandGroup(
                name: "Client",
                subcommands: [ClusterCommands.contexts, VersionCommand.self]
            ),
        ]
    )
}
