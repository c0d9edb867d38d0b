import CoreMetrics
import Logging
import MartletResilience
import Testing

struct TelemetryTests {
    private final class Instrument: CounterHandler, RecorderHandler {
        private let name: String
        private let lines: Shared<[String]>

        init(_ label: String, _ dimensions: [(String, String)], lines: Shared<[String]>) {
            name = ([label] + dimensions.map { "\($0)=\($1)" }).joined(separator: " ")
            self.lines = lines
        }

        func increment(by amount: Int64) { record(amount) }
        func reset() {}
        func record(_ value: Int64) { lines.update { $0.append("\(name) \(value)") } }
        func record(_ value: Double) { record(Int64(value)) }
    }

    private struct Metrics: MetricsFactory {
        let lines = Shared<[String]>([])

        func makeCounter(label: String, dimensions: [(String, String)]) -> any CounterHandler {
            Instrument(label, dimensions, lines: lines)
        }

        func makeRecorder(
            label: String,
            dimensions: [(String, String)],
            aggregate: Bool
        ) -> any RecorderHandler {
            Instrument(label, dimensions, lines: lines)
        }

        func makeTimer(label: String, dimensions: [(String, String)]) -> any TimerHandler {
            NOOPMetricsHandler.instance
        }

        func destroyCounter(_ handler: any CounterHandler) {}
        func destroyRecorder(_ handler: any RecorderHandler) {}
        func destroyTimer(_ handler: any TimerHandler) {}
    }

    private struct Logs: LogHandler {
        let events = Shared<[LogEvent]>([])
        var metadata: Logger.Metadata = [:]
        var logLevel = Logger.Level.trace

        subscript(metadataKey key: String) -> Logger.Metadata.Value? {
            get { metadata[key] }
            set { metadata[key] = newValue }
        }

        func log(event: LogEvent) { events.update { $0.append(event) } }
    }

    private struct LeakyError: Error {
        let password = "hunter2"
    }

    @Test func interventionsAreCountedAndLoggedWithoutTheErrorsText() async throws {
        try await VirtualTime.run { time in
            let (metrics, logs) = (Metrics(), Logs())
            let logger = Logger(label: "test") { _ in logs }
            let environment = ResilienceEnvironment(
                name: "db",
                clock: time.clock,
                logger: logger,
                metrics: metrics
            )
            let resilience = Resilience(environment: environment) {
                Retry(maxAttempts: 2)
                CircuitBreaker(minimumCalls: 2)
            }
            try await resilience.run { _ in }
            #expect(metrics.lines.value.isEmpty && logs.events.value.isEmpty)

            try? await resilience.run(.idempotent, name: "get") { _ in throw LeakyError() }
            let counter = "martlet_resilience_events_total pipeline=db call=get event="
            #expect(
                metrics.lines.value == [
                    counter + "circuit_changed_to_open 1",
                    "martlet_resilience_circuit_open pipeline=db 1", counter + "retry 1",
                    counter + "circuit_open 1",
                ]
            )
            let events = logs.events.value
            #expect(events.map(\.level) == [.warning, .debug, .debug])
            #expect(events.map { $0.metadata?["error.type"] } == [nil, "LeakyError", nil])
            #expect(!"\(events.map(\.metadata))".contains("hunter2"))
        }
    }
}
