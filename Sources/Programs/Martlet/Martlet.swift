import MartletNode
import ArgumentParser
import MartletNodeSettings

#if canImport(Glibc)
import Glibc
#endif

/// Parses the command line, runs the command and reports its failure.
@main
enum Program {
    static func main() async {
        do {
            let words = MisplacedOptions.reordered(Array(CommandLine.arguments.dropFirst()))
            try await run(SettingsArguments.forward(words))
        } catch let failure as CommandFailure {
            Output.printError(failure.error)
            exit(failure.exitCode.rawValue)
        } catch let error as CLIError {
            Output.printError(error)
            exit(ExitCode.usage.rawValue)
        } catch {
            let code = Martlet.exitCode(for: error)
            guard code != .success, !(error is ExitCode) else { Martlet.exit(withError: error) }
            // The parser's messages quote the arguments.
            let lines = Martlet.fullMessage(for: error).split(separator: "\n")
            Output.writeError(lines.map { TerminalText.escape(String($0)) + "\n" }.joined())
            exit(code.rawValue)
        }
    }

    private static func run(_ words: [String]) async throws {
        let (named, path) = try CommandPath.check(words, under: Martlet.self)
        var command: any ParsableCommand
        do {
            command = try await Martlet.asyncParseAsRoot(words)
        } catch {
            if Martlet.exitCode(for: error) != .success, named.configuration.subcommands.isEmpty {
                try MisplacedOptions.checkKnown(words, to: named, at: path)
            }
            throw error
        }
        for warning in RepeatedOptions.warnings(in: words, of: type(of: command)) {
            Output.warn(warning)
        }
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
              martlet context create       save a cluster's endpoints and credentials
            """,
        version: Version.text,
        subcommands: [
            Start.self, Config.self, Demo.self, Contexts.self, KV.self, Keyspaces.self, Topics.self,
            Produce.self, Consume.self, ConsumerGroups.self,
            Queues.self, QueryCommand.self,
            Users.self, Tenants.self, ACLs.self,
            QuotaCommand.self, Apply.self, Diff.self, Cluster.self, DoctorCommand.self, Top.self,
            DebugCommand.self, Certs.self, Audit.self, BackupCommand.self, Snapshot.self,
            MirrorCommand.self, FlagCommand.self, ServiceCommand.self,
            SchemaCommand.self, CacheCommand.self,
            EncryptionCommand.self, ObjectStoreCommand.self, Bench.self, Plan.self,
            VersionCommand.self,
        ]
    )
}
