internal import ArgumentParser
internal import FoundationEssentials
internal import MartletClient
internal import MartletResilience

/// The client of `Tests/Performance/sdk_brownout.py`, whose proxies count the resulting requests.
struct BrownoutCommand: AsyncParsableCommand {
    enum Operation: String, ExpressibleByArgument, CaseIterable {
        case get
        case put
    }

    private struct CallReport: Encodable {
        /// Seconds since 1970.
        var start: Double
        var error: String?
    }

    static let configuration = CommandConfiguration(
        commandName: "brownout",
        abstract: "Makes calls at a constant rate, and prints each one's start and result."
    )

    @Option(help: "The call to make.")
    var operation = Operation.get

    @Option(help: "The calls per second, which does not depend on their latency.")
    var rate = 50

    @Option(help: "The duration of the run.")
    var seconds = 45

    @Flag(help: "Retry without a budget, for comparison.")
    var noBudget = false

    @Argument(help: "The etcd endpoints, as host:port.")
    var endpoints: [String]

    func validate() throws {
        guard (1...10_000).contains(rate), (1...3600).contains(seconds) else {
            throw ValidationError("--rate must be 1 to 10000, and --seconds 1 to 3600.")
        }
    }

    func run() async throws {
        var configuration = ClientConfiguration(endpoints: endpoints)
        if noBudget {
            configuration.resilience = .standard(budget: RetryBudget(minimumRetries: .max))
        }
        try await CoordinationClient.withClient(configuration: configuration) { client in
            try await withThrowingDiscardingTaskGroup { group in
                let start = ContinuousClock.now
                for index in 0..<rate * seconds {
                    try await Task.sleep(until: start + .seconds(index) / rate)
                    group.addTask { try await call(client) }
                }
            }
        }
    }

    private func call(_ client: CoordinationClient) async throws {
        let key: Key<String> = "brownout"
        var report = CallReport(start: Date.now.timeIntervalSince1970)
        do {
            switch operation {
            case .get: _ = try await client.get(key)
            case .put: _ = try await client.put(key, "value")
            }
        } catch {
            report.error = "\(error)"
        }
        print(String(decoding: try JSONEncoder().encode(report), as: UTF8.self))
    }
}
