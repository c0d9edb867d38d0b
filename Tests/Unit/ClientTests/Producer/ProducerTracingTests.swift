import MartletModel
import Testing
import Tracing

@testable import MartletClient

@Suite(.sharedCluster) struct ProducerTracingTests {
    private enum TraceKey: ServiceContextKey { typealias Value = String }

    /// Propagates `TraceKey` as `traceparent`, and records no spans.
    private struct PropagatingTracer: Tracer {
        func startSpan<Instant: TracerInstant>(
            _ operationName: String,
            context: @autoclosure () -> ServiceContext,
            ofKind kind: SpanKind,
            at instant: @autoclosure () -> Instant,
            function: String,
            file fileID: String,
            line: UInt
        ) -> NoOpTracer.NoOpSpan {
            NoOpTracer.NoOpSpan(context: context())
        }

        func forceFlush() {}

        func inject<Carrier, Inject: Injector>(
            _ context: ServiceContext,
            into carrier: inout Carrier,
            using injector: Inject
        ) where Inject.Carrier == Carrier {
            if let trace = context[TraceKey.self] {
                injector.inject(trace, forKey: "traceparent", into: &carrier)
            }
        }

        func extract<Carrier, Extract: Extractor>(
            _ carrier: Carrier,
            into context: inout ServiceContext,
            using extractor: Extract
        ) where Extract.Carrier == Carrier {}
    }

    @Test func theCurrentTraceReplacesThatInARecordsHeaders() async throws {
        var configuration = ClientConfiguration.patient(SharedCluster.streamsConfiguration)
        configuration.tracer = PropagatingTracer()
        try await StreamsClient.withClient(configuration: configuration) { client in
            let topic = try await client.createReadyTopic()
            let stale = RecordHeader(name: "traceparent", value: "old")
            let record = ProducerRecord(topic: topic, value: "v", headers: [stale])
            var context = ServiceContext.topLevel
            context[TraceKey.self] = "new"
            try await client.withProducer { producer in
                try await ServiceContext.$current.withValue(context) {
                    try await producer.enqueue(record)
                    _ = try await producer.send(record)
                }
                _ = try await producer.send(record)
            }
            let traces = try await client.storedRecords(in: topic).map {
                $0.headers.map(\.value?.text)
            }
            #expect(traces == [["new"], ["new"], ["old"]])
        }
    }
}
