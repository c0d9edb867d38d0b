import ArgumentParser
import MartletCLISupport
import MartletClientCore

/// The `--wait` option of a command that follows work that the cluster does by itself.
struct WaitOption: ParsableArguments {
    @Option(
        name: .customLong("wait"),
        help: ArgumentHelp("How long to wait. (default: no limit)", valueName: "duration"),
        transform: UnitArgument.seconds
    )
    var seconds: Int?

    func validate() throws {
        guard (0...Int(Int32.max)).contains(seconds ?? 0) else {
            throw ValidationError("--wait must be a number of seconds from 0 to \(Int32.max).")
        }
    }
}

/// Polls the cluster and reports progress until an operation is done, across elections and restarts.
struct ClusterPoller {
    let target: EtcdTarget
    let output: OutputOptions

    /// Nil waits without a limit.
    let waitSeconds: Int?

    private static let pollInterval = Duration.milliseconds(500)

    /// The least time between two lines of progress.
    private static let lineInterval = Duration.seconds(2)

    /// How long the cluster may be unavailable before the command gives up.
    private static let outageMax = Duration.seconds(30)

    /// Returns the first state for which `remainingWork` is nil.
    ///
    /// `operation` names the work in the error that ends the wait after `waitSeconds`.
    func follow<State>(
        _ operation: String,
        query: (EtcdClient) async throws -> State,
        remainingWork: (State) -> String?
    ) async throws -> State {
        let start = ContinuousClock.now
        var answeredAt = start
        var shown: (line: String, at: ContinuousClock.Instant)?

        func poll(_ client: EtcdClient) async throws -> State {
            while true {
                let state = try await query(client)
                answeredAt = .now
                guard let line = remainingWork(state) else { return state }
                if shown.map({ $0.line != line && $0.at + Self.lineInterval <= .now }) ?? true {
                    output.step(line)
                    shown = (line, .now)
                }
                if let waitSeconds, start.duration(to: .now) >= .seconds(waitSeconds) {
                    throw CommandFailure(
                        .timedOut,
                        failure: "\(operation) has not finished after \(waitSeconds) s",
                        cause: line,
                        fix: "the cluster continues by itself; run this command again to follow it"
                    )
                }
                try await Task.sleep(for: Self.pollInterval)
            }
        }

        return try await Progress.during("waiting for \(operation)") {
            while true {
                do {
                    return try await target.withClient(at: target.connection.located(), poll)
                } catch let error as ClientError
                    where error.isTransient && answeredAt + Self.outageMax > .now
                {
                    try await Task.sleep(for: Self.pollInterval)
                }
            }
        }
    }
}
