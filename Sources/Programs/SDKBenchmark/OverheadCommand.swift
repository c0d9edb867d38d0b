internal import ArgumentParser
internal import MartletResilience

/// Measures what the default pipeline adds to a call that succeeds at once.
struct OverheadCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "overhead",
        abstract: "Measures the time that the default resilience pipeline adds to a call."
    )

    @Option(help: "The number of calls of each kind.")
    var calls = 100_000

    func validate() throws {
        guard calls > 0 else { throw ValidationError("--calls must be positive.") }
    }

    func run() async throws {
        let write = try await nanosecondsPerCall(.nonIdempotent)
        let read = try await nanosecondsPerCall(.idempotent)
        print(#"{"non_idempotent_ns": \#(write), "idempotent_ns": \#(read)}"#)
    }

    @concurrent
    private func nanosecondsPerCall(_ idempotency: Idempotency) async throws -> Int {
        let resilience = Resilience.standard()
        let start = ContinuousClock.now
        for _ in 0..<calls {
            try await resilience.run(idempotency) { _ in }
        }
        return Int(start.duration(to: .now) / .nanoseconds(calls))
    }
}
