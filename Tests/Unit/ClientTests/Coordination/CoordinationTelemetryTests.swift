import CoreMetrics
import InMemoryTracing
import MartletClient
import Testing
import Tracing

@Suite(.sharedCluster) struct CoordinationTelemetryTests {
    private struct TimerRecorder: MetricsFactory {
        let timers = EventLog<[String]>()

        func makeTimer(label: String, dimensions: [(String, String)]) -> any TimerHandler {
            timers.append([label] + dimensions.map(\.1))
            return NOOPMetricsHandler.instance
        }

        func makeCounter(label: String, dimensions: [(String, String)]) -> any CounterHandler {
            NOOPMetricsHandler.instance
        }

        func makeRecorder(
            label: String,
            dimensions: [(String, String)],
            aggregate: Bool
        ) -> any RecorderHandler {
            NOOPMetricsHandler.instance
        }

        func destroyCounter(_ handler: any CounterHandler) {}
        func destroyRecorder(_ handler: any RecorderHandler) {}
        func destroyTimer(_ handler: any TimerHandler) {}
    }

    @Test func callsAreTimedAndTraced() async throws {
        let (metrics, tracer) = (TimerRecorder(), InMemoryTracer())
        var configuration = ClientConfiguration.patient
        configuration.metrics = metrics
        configuration.tracer = tracer
        try await CoordinationClient.withClient(configuration: configuration) { client in
            _ = try await client.get(Key<String>(uniqueName()))
            _ = try? await client.put("", "")
        }
        let timer = ["martlet.client.operation.duration", "coordination"]
        #expect(
            metrics.timers.all == [
                timer + ["range", "none"], timer + ["put", "invalid_argument"],
            ]
        )
        #expect(tracer.finishedSpans.map(\.operationName) == ["range", "put"])
        #expect(tracer.finishedSpans.map(\.errors.count) == [0, 1])
        let sent = tracer.performedContextInjections.last?.values[InMemoryTracer.spanIDKey]
        #expect(sent == tracer.finishedSpans.last?.spanID)
    }
}
