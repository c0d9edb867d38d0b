import MartletFormats
import MartletModel
import MartletNodeRuntime
import Synchronization
import Testing

@testable import MartletMonitoring

struct ExporterTests {
    /// Gives the scripted outcomes in order, and then accepts everything.
    private final class ScriptedCollector: Collector {
        let state: Mutex<(outcomes: [ExportOutcome], bodies: [ByteSlice], pauses: [Duration])>

        init(_ outcomes: [ExportOutcome] = []) { state = Mutex((outcomes, [], [])) }

        var bodies: [ByteSlice] { state.withLock { $0.bodies } }
        var pauses: [Duration] { state.withLock { $0.pauses } }

        func post(_ body: ByteSlice, timeout: Duration) async -> ExportOutcome {
            state.withLock {
                $0.bodies.append(body)
                return $0.outcomes.isEmpty
                    ? .accepted(rejectedSpanCount: 0) : $0.outcomes.removeFirst()
            }
        }

        func close() {}
    }

    /// Never answers, and ignores cancellation until the test releases it.
    private struct HangingCollector: Collector {
        let release: Task<Void, Never>

        func post(_ body: ByteSlice, timeout: Duration) async -> ExportOutcome {
            await release.value
            return .failed(reason: "released")
        }

        func close() {}
    }

    private static let unavailable = ExportOutcome.retryable(reason: "unavailable", retryAfter: nil)
    private let log = Log(node: "test", level: .error)
    private let settings: OTLPSettings

    init() throws {
        let variables = [
            "OTEL_EXPORTER_OTLP_ENDPOINT": "http://collector.invalid",
            "OTEL_BSP_MAX_EXPORT_BATCH_SIZE": "4", "OTEL_BSP_SCHEDULE_DELAY": "3600000",
        ]
        settings = try #require(try OTLPSettings.read(from: variables))
    }

    private func fill(_ queue: SpanQueue, spanCount: UInt64) {
        for number in 1...spanCount {
            let (trace, id) = (TraceID(high: 1, low: 1), SpanID(number))
            queue.add(
                TraceSpan(
                    trace: trace,
                    id: id,
                    parent: nil,
                    name: "a",
                    kind: .server,
                    start: .zero,
                    end: .zero
                )
            )
        }
    }

    private func export(
        spanCount: UInt64,
        to collector: ScriptedCollector
    ) async -> SpanQueue.Counts {
        let queue = SpanQueue(capacity: 100, batchSize: 4) {}
        var sender = BatchSender(
            settings,
            collector: collector,
            queue: queue,
            resource: [],
            version: "1",
            log: log
        )
        sender.pause = { delay in collector.state.withLock { $0.pauses.append(delay) } }
        fill(queue, spanCount: spanCount)
        await sender.drain()
        return queue.counts
    }

    @Test func spansAreSentInBatches() async {
        let collector = ScriptedCollector()
        let counts = await export(spanCount: 9, to: collector)
        #expect(counts.exported == 9 && counts.failed == 0 && counts.queued == 0)
        #expect(collector.bodies.count == 3 && collector.pauses == [])
    }

    @Test func aTransientFailureIsRetriedWithAGrowingPause() async {
        let collector = ScriptedCollector([Self.unavailable, Self.unavailable, Self.unavailable])
        #expect(await export(spanCount: 4, to: collector).exported == 4)
        #expect(collector.bodies.count == 4 && Set(collector.bodies).count == 1)
        #expect(collector.pauses.count == 3)
        for (pause, longest) in zip(collector.pauses, [1, 2, 4].map { Duration.seconds($0) }) {
            #expect((longest / 2...longest).contains(pause))
        }
    }

    @Test func aBatchIsDroppedAtItsTimeoutAndTheNextOneStillWaits() async {
        let collector = ScriptedCollector([.retryable(reason: "busy", retryAfter: .seconds(40))])
        let counts = await export(spanCount: 6, to: collector)
        #expect(counts.failed == 4 && counts.exported == 2 && collector.pauses == [.seconds(40)])
    }

    @Test func rejectionsAreNotRetried() async {
        let collector = ScriptedCollector([
            .failed(reason: "bad"), .accepted(rejectedSpanCount: 1),
            .accepted(rejectedSpanCount: 99),
        ])
        let counts = await export(spanCount: 12, to: collector)
        #expect(counts.exported == 3 && counts.failed == 9 && collector.bodies.count == 3)
    }

    @Test func responsesAreClassifiedAsTheProtocolSays() {
        func retryDelay(_ status: UInt, _ header: String? = nil) -> Duration?? {
            let outcome = ExportOutcome(status: status, retryAfter: header) { 0 }
            if case .retryable(_, let delay) = outcome { return .some(delay) }
            return nil
        }
        #expect((200..<600).filter { retryDelay($0) != nil } == [429, 502, 503, 504])
        #expect(retryDelay(429, "7") == .seconds(7))
        #expect(retryDelay(503, "4000000000") == OTLPLimits.retryAfterMax)
        #expect(retryDelay(503, "soon") == .some(nil))
    }

    @Test func stoppingDoesNotWaitForACollectorThatHangs() async {
        let (signal, release) = AsyncStream.makeStream(of: Void.self)
        let collector = HangingCollector(release: Task { for await _ in signal {} })
        let exporter = OTLPExporter(
            settings,
            collector: collector,
            resource: [],
            version: "1",
            log: log
        )
        fill(exporter.queue, spanCount: 2)
        await exporter.stop()
        #expect(exporter.queue.counts.exported == 0)
        release.finish()
    }
}
