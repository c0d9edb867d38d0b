import ArgumentParser
import MartletCLISupport
import MartletHost
import MartletMirroring
import MartletModel
import MartletResources

struct CacheImport: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "import",
        abstract: "Load the keys of an RDB file from Redis or Valkey.",
        discussion: """
            It checks the whole file before it writes, and then writes to the Redis port, in the tenant of the login. Each key appears whole or not at all.
            """
    )

    @Argument(help: "The file, such as dump.rdb.", completion: .file())
    var file: String

    @Flag(help: "Keep the keys that exist, as after an interrupted import.")
    var skipExisting = false

    @OptionGroup var confirmation: Confirmation
    @OptionGroup var output: OutputOptions

    @Option(help: Service.redis.endpointsHelp)
    var endpoints: [String] = []

    @OptionGroup(title: "Connection") var shared: ConnectionOptions

    func run() async throws {
        let input: OpenFile = try CLIError.reading { () throws(FileError) in
            try OpenFile(file, .read)
        }
        let connection = try Connection(shared.settings(for: .redis, endpoints: endpoints))
        try await connection.locate()
        var isWriting = false
        let repeating =
            "some keys may have been imported: correct that, and repeat with --skip-existing"
        do {
            let job: RDBImport = try await Progress.during("checking \(file)") {
                try await RDBImport(
                    { ByteSlice(try input.read(at: $0, count: $1)) },
                    into: connection.redisPort("target")
                )
            }
            let plan: LossPlan = job.plan(skipsExisting: skipExisting)
            var kept: Int = skipExisting ? job.existingCount : 0
            var imported: Int = job.keyCount - kept
            if try confirmation.approve(plan) {
                isWriting = true
                let replaces: Bool =
                    !skipExisting && confirmation.acceptedRisks.contains(RDBImport.overwriteRisk)
                (imported, kept) = try await Progress.during("importing \(job.keyCount) keys") {
                    try await job.run(replacing: replaces)
                }
            }
            output.show(
                [
                    "imported": .integer(imported), "kept": .integer(kept),
                    "dry_run": .flag(confirmation.dryRun),
                ],
                message: "\(confirmation.dryRun ? "would import" : "imported") \(imported) keys"
                    + (kept > 0 ? "; \(kept) exist and are kept" : "")
            )
        } catch let error as RedisError {
            if case .rejected(let text) = error.reason,
                RedisErrorCode(of: text) == .permissionDenied
            {
                let cause = "no ACL allows the import" + (isWriting ? "; \(repeating)" : "")
                throw connection.denied(error.description, cause: cause)
            }
            throw await connection.explain(
                error,
                isWriting: isWriting,
                fix: isWriting ? repeating : "nothing was changed; correct that, and try again"
            )
        } catch let error
            where error is RDBSnapshot.Rejection || error is MirrorError || error is FileError
        {
            let fix =
                isWriting
                ? repeating
                : "nothing was changed; use another copy of the file, or correct the keys in Redis and save it again"
            throw CommandFailure(failure: "cannot import \(file)", cause: "\(error)", fix: fix)
        }
    }
}
