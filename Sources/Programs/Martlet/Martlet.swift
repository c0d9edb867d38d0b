import MartletBenchCommands
import MartletCLISupport
import MartletClusterCommands
import MartletNode
import ArgumentParser
import MartletUserInput
import MartletServerCommands
import MartletServiceCommands
import MartletStorageCommands
import MartletStreamCommands

#if canImport(Glibc)
import Glibc
#endif

/// Parses the command line, runs the command and reports its failure.
@main
enum Program {
    static func main() async {
        StandardStreams.reserveClosed()
        var code = ExitCode.success
        do {
            let words = MisplacedOptions.reordered(ByteArgument.commandLine)
            try await run(ServerCommands.forwardingSettings(in: words))
            PendingEffects.report()
        } catch {
            code = report(error)
        }
        exit(StandardStreams.finish(with: code).rawValue)
    }

    private static func report(_ error: any Error) -> ExitCode {
        switch error {
        case let code as ExitCode: return code
        case let failure as CommandFailure:
            Output.printError(failure.error)
            return failure.exitCode
        case let error as CLIError:
            Output.printError(error)
            return .usage
        default:
            let (code, message) = (Martlet.exitCode(for: error), Martlet.fullMessage(for: error))
            guard code != .success else {
                if !message.isEmpty { print(message) }
                return code
            }
            // The parser's messages quote the arguments.
            let lines = ByteArgument(argument: message).bytes.split(separator: 0x0a)
            Output.writeError(lines.map { TerminalText.escape(bytes: Array($0)) + "\n" }.joined())
            return code
        }
    }

    private static func run(_ words: [String]) async throws {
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
            command = try await Martlet.asyncParseAsRoot(words)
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
        abstract: "A key-value store and event log that serves the etcd and Kafka protocols.",
        discussion: """
            First steps:
              martlet start --dev          run one local node without configuration
              martlet kv put hello world   (or: etcdctl put hello world)
              martlet topic create orders && martlet produce orders hello
              martlet demo                 run three local nodes
              martlet context --help       save a cluster's endpoints and credentials
            """,
        version: Version.text,
        subcommands: [
            ServerCommands.start, ServerCommands.config, ServerCommands.demo,
            ServerCommands.recover,
            ClusterCommands.contexts, StorageCommands.kv, StorageCommands.keyspaces,
            StorageCommands.leases, StorageCommands.alarms,
            StreamCommands.topics, StreamCommands.produce, StreamCommands.consume,
            StreamCommands.consumerGroups, StreamCommands.queues, StreamCommands.query,
            ClusterCommands.users, ClusterCommands.tenants, ClusterCommands.acls,
            ClusterCommands.quota, ClusterCommands.apply, ClusterCommands.diff,
            ClusterCommands.export,
            ClusterCommands.cluster, ClusterCommands.doctor, ClusterCommands.top,
            ClusterCommands.debug, ClusterCommands.certs, ClusterCommands.audit,
            StorageCommands.trash,
            StorageCommands.backup, StorageCommands.snapshot, StreamCommands.mirror,
            ServiceCommands.flag, ServiceCommands.service, StreamCommands.schema,
            ServiceCommands.cache, StorageCommands.encryption, StorageCommands.objectStore,
            BenchCommands.bench, BenchCommands.plan, VersionCommand.self,
        ]
    )
}
