import ExampleSupport
import Logging
import MartletClient
import ServiceLifecycle

/// Runs a job every second in exactly one of any number of processes.
///
/// Usage: `swift run LeaderElectedJob NAME`, in several terminals. Stop the leader, and another takes over.
@main
struct LeaderElectedJob: Service {
    struct Run: Codable {
        var number: Int
        var worker: String
        var fencingToken: Int64
    }

    static let lastRun = Key<Run>("jobs/report/last-run")

    let client: CoordinationClient
    let name: String
    let logger: Logger

    static func main() async throws {
        let logger = Logger(label: "job")
        let client = try CoordinationClient(configuration: .fromEnvironment(.coordination))
        let name = CommandLine.arguments.dropFirst().first ?? "worker"
        // Services stop in reverse order, so the job can still resign through the client.
        try await ServiceGroup(
            services: [client, LeaderElectedJob(client: client, name: name, logger: logger)],
            gracefulShutdownSignals: [.sigint, .sigterm],
            logger: logger
        ).run()
    }

    func run() async throws {
        do {
            try await cancelWhenGracefulShutdown { try await campaign() }
        } catch is CancellationError {
            logger.info("stopped")
        }
    }

    private func campaign() async throws {
        while true {
            logger.info("campaigning")
            do {
                try await client.withLeadership(
                    of: "jobs/report/election",
                    value: name,
                    timeToLive: .seconds(5),
                    lead
                )
            } catch let error as MartletError where error.code == .leaseLost || error.isRetryable {
                logger.warning("not the leader", metadata: ["reason": "\(error)"])
                try await Task.sleep(for: .seconds(1))
            }
        }
    }

    /// Works until the leadership is lost, which cancels it.
    private func lead(_ leadership: Leadership) async throws {
        while true {
            let number = try await (client.get(Self.lastRun)?.value.number ?? 0) + 1
            let run = Run(number: number, worker: name, fencingToken: leadership.fencingToken)
            // The condition rejects the write of a leader that was paused and has been replaced.
            let record = try KeyTransaction().when(.holding(leadership)).then(
                .put(Self.lastRun, run)
            )
            guard try await client.commit(record).succeeded else { return }
            logger.info("ran the job", metadata: ["run": "\(number)"])
            try await Task.sleep(for: .seconds(1))
        }
    }
}
