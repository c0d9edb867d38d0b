import ArgumentParser
import MartletAdminClient
import MartletBackup
import MartletCLISupport
import MartletClientCore
import MartletNodeSettings

extension BackupCommand {
    struct Jobs: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "jobs",
            abstract: "List the running and recent backups and restores of all nodes."
        )

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            try await http.withClient { client in
                let jobs = try await client.backupJobs()
                let header = ["JOB", "KIND", "BACKUP", "NODE", "STARTED", "STATE", "DETAIL"]
                output.show(.list(jobs.map(\.output)), table: [header] + jobs.map(\.row))
            }
        }
    }

    struct Cancel: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "cancel",
            abstract: "Cancel a backup or restore, and wait until it has cleaned up.",
            discussion:
                "A restore that has already failed is abandoned, and can no longer be resumed."
        )

        @Argument(help: "The job's ID, from 'martlet backup jobs'.")
        var job: String

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            try await http.withClient { client in
                let ended = try await client.wait(client.cancelBackupJob(job))
                guard let error = ended.error else {
                    throw CommandFailure(
                        failure: "job \(job) was not cancelled",
                        cause: "it has already succeeded",
                        fix: "see the running jobs: martlet backup jobs"
                    )
                }
                output.show(ended.output, message: "job \(job) has ended: \(error.failure)")
            }
        }
    }
}

extension AdminClient {
    /// Polls a job until it ends, and prints its notes; a failed job is returned too.
    nonisolated func wait(_ started: (job: BackupJob, node: Endpoint)) async throws -> BackupJob {
        var job = started.job
        try await Progress.during("\(job.phase) \(job.backup)") {
            var (pause, lastAnswer) = (Duration.milliseconds(20), ContinuousClock.now)
            while job.state == .running {
                try await Task.sleep(for: pause)
                pause = min(pause * 1.25, .milliseconds(500))
                do throws(AdminError) {
                    job = try await backupJob(job.id, on: started.node)
                    lastAnswer = .now
                } catch {
                    // A load balancer may pick a node that is restarting, or that cannot see the job.
                    let mayPass = error.isTransient || error.code == .notFound
                    if mayPass, lastAnswer.duration(to: .now) < .seconds(10) { continue }
                    let verb = job.resumable == true ? "finish it" : "see its result"
                    Output.note(
                        "job \(job.id) may still be running; to \(verb): martlet backup resume \(job.id)"
                    )
                    throw error
                }
                Progress.update("\(job.phase) \(job.backup): \(job.progress)")
            }
        }
        for note in job.notes { Output.note(note) }
        return job
    }
}

extension BackupJob {
    func check() throws {
        guard let error else { return }
        throw CommandFailure(error)
    }

    fileprivate var progress: String {
        if let total = expectedBytes { return "\(min(bytes, total) >> 20) of \(total >> 20) MiB" }
        let counts = expectedParts.map { ", \(parts ?? 0) of \($0) partitions and keyspaces" }
        return "\(bytes >> 20) MiB\(counts ?? "")"
    }

    private var startText: String { UTCTime.text(started) }

    fileprivate var row: [String] {
        let detail = state == .running ? "\(phase): \(progress)" : error?.description
        let cells: [String?] = [
            id, kindName, backup, node, startText,
            state == .failed && resumable == true ? "failed, resumable" : state.rawValue, detail,
        ]
        return cells.map { $0 ?? "-" }
    }

    private var kindName: String { kind?.rawValue ?? "verify" }

    fileprivate var output: OutputValue {
        [
            "id": .text(id), "kind": .text(kindName), "backup": .text(backup),
            "node": .text(node), "started": .text(startText),
            "state": .text(state.rawValue),
            "phase": .text(phase), "bytes": .integer(bytes), "error": .optional(error?.description),
            "resumable": .flag(resumable == true),
            "expected_bytes": expectedBytes.map { .integer($0) } ?? .null,
        ]
    }
}
