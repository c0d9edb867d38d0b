import ArgumentParser
import Glibc
import MartletCLISupport
import MartletClientCore
import MartletHost
import MartletModel
import MartletMonitoring

struct DebugCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "debug",
        abstract: "Collect a cluster's state, or profile a node.",
        subcommands: [Bundle.self, ProfileCommand.self]
    )

    struct Bundle: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "bundle",
            abstract: "Save every node's state and a timeline of events to a new tar.gz file.",
            discussion: """
                The archive has names and addresses, but no keys, values or credentials. It needs \
                no quorum. If a node or a part is missing, it saves the rest, lists what is missing \
                and exits with 2. Nodes keep their events in memory, so run it before you restart them.

                Example:
                  martlet debug bundle incident.tar.gz
                """
        )

        @Argument(help: "The file to create. (default: martlet-bundle-TIME.tar.gz)")
        var file: String?

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var admin: AdminOptions

        func run() async throws {
            if let file { try requireAbsent(file) }
            let target = try admin.target()
            let bundle: DebugBundle
            do {
                bundle = try await Progress.during("collecting") {
                    try await ClusterExaminer(target: target, timeoutSecondsMin: 30).examine {
                        var bundle = DebugBundle($0)
                        if let client = $1 { await bundle.complete(from: client) }
                        return bundle
                    }
                }
            } catch let error as ClientError {
                throw await target.explain(error)
            }
            let path = file ?? "\(bundle.name).tar.gz"
            guard let archive = bundle.archive else { throw unwritable(path, ENOMEM) }
            try create(path, archive)
            let missing: [OutputValue] = bundle.omissions.map {
                ["what": .text($0.what), "reason": .text($0.reason)]
            }
            output.show(
                [
                    "file": .text(path), "bytes": .integer(archive.count),
                    "complete": .flag(bundle.isComplete), "missing": .list(missing),
                ],
                message: "saved \(path) (\(Format.bytes(Double(archive.count))))"
                    + (bundle.isComplete ? "" : ", which is incomplete")
            )
            for omission in bundle.omissions where output.format == .table {
                Output.note("missing \(omission.what): \(omission.reason)")
            }
            if !bundle.isComplete { throw ExitCode.degraded }
        }
    }

    static func requireAbsent(_ path: String) throws(CommandFailure) {
        do throws(FileError) {
            if try FileSystem.status(of: path, followsLinks: false) == nil { return }
        } catch {
            throw unwritable(path, error.code)
        }
        throw unwritable(path, EEXIST)
    }

    static func create(_ path: String, _ contents: ByteSlice) throws(CommandFailure) {
        do throws(FileError) {
            try Interruption.postponed { () throws(FileError) in
                try FileSystem.create(path, contents: contents.array, permissions: 0o600)
            }
        } catch {
            throw unwritable(path, error.code)
        }
    }

    private static func unwritable(_ path: String, _ code: Int32) -> CommandFailure {
        CommandFailure(
            failure: "cannot create \(path)",
            cause: String(cString: strerror(code)),
            fix: "name a new file in a writable directory"
        )
    }
}
