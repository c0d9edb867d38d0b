import CoreMetrics
import InMemoryTracing
import MartletClient
import Synchronization
import Testing
import Tracing

@Suite(.sharedCluster, .timeLimit(.minutes(5)))
struct ConsumerTelemetryTests {
    /// Keeps each counter's sum and each gauge's last value, by name.
    private final class Values: MetricsFactory {
        final class Handler: CounterHandler, RecorderHandler {
            let value = Mutex<Int64>(0)

            func increment(by amount: Int64) { value.withLock { $0 += amount } }
            func reset() { record(Int64(0)) }
            func record(_ new: Int64) { value.withLock { $0 = new } }
            func record(_ new: Double) { record(Int64(new)) }
        }

        private let handlers = Mutex<[String: Handler]>([:])

        subscript(name: String) -> Int64? {
            handlers.withLock { $0["martlet.client.consumer." + name] }?.value.withLock { $0 }
        }

        private func add(_ label: String) -> Handler {
            let handler = Handler()
            handlers.withLock { $0[label] = handler }
            return handler
        }

        func makeCounter(label: String, dimensions: [(String, String)]) -> any CounterHandler {
            add(label)
        }

        func makeRecorder(
            label: String,
            dimensions: [(String, String)],
            aggregate: Bool
        ) -> any RecorderHandler {
            add(label)
        }

        func makeTimer(label: String, dimensions: [(String, String)]) -> any TimerHandler {
            NOOPMetricsHandler.instance
        }

        func destroyRecorder(_ handler: any RecorderHandler) {
            handlers.withLock { $0 = $0.filter { $0.value !== handler } }
        }

        func destroyCounter(_ handler: any CounterHandler) {}
        func destroyTimer(_ handler: any TimerHandler) {}
    }

    @Test func recordsAreCountedAndContinueTheirProducersTrace() async throws {
        let (metrics, tracer) = (Values(), InMemoryTracer())
        var configuration = SharedCluster.streamsConfiguration
        configuration.metrics = metrics
        configuration.tracer = tracer
        try await ConsumerFixture.run(configuration: configuration) { fixture in
            let origin = tracer.startSpan("origin")
            try await ServiceContext.$current.withValue(origin.context) {
                try await fixture.produce(0..<5)
            }
            try await fixture.client.withConsumer(fixture.standalone) { consumer in
                for try await record in consumer.records where record.offset == 2 {
                    try await consumer.withSpan(for: record) {}
                    try await eventually("the lag") { metrics["lag"] == 3 }
                    consumer.stop()
                }
            }
            let span = try #require(tracer.finishedSpans.first { $0.operationName == "process" })
            #expect(span.traceID == origin.traceID)
            #expect(span.kind == .consumer)
            #expect(metrics["records"] == 3)
            #expect(metrics["lag"] == nil)
        }
    }
}
