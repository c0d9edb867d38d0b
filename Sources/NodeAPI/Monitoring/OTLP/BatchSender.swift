internal import Glibc
internal import MartletCompression
internal import MartletFormats
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Encodes batches of spans and sends them one at a time, retrying as OTLP prescribes.
struct BatchSender {
    private let settings: OTLPSettings
    private let collector: any Collector
    private let queue: SpanQueue
    private let resource: [SpanAttribute]
    private let version: String
    private let log: Log

    /// Waits between attempts; tests replace it.
    var pause: @Sendable (Duration) async throws -> Void = { try await Task.sleep(for: $0) }

    /// Told after each attempt whether the collector accepted it.
    var onAttempt: @Sendable (_ isAccepted: Bool) -> Void = { _ in }

    /// The wait that the last failed attempt imposes on the next one, even for another batch.
    private var pendingDelay = Duration.zero
    private var backoff = OTLPLimits.backoffMin
    private var lastWarning: ContinuousClock.Instant?
    private var isFailureLogged = false
    private var clockOffset: Int64 = 0

    init(
        _ settings: OTLPSettings,
        collector: any Collector,
        queue: SpanQueue,
        resource: [SpanAttribute],
        version: String,
        log: Log
    ) {
        self.settings = settings
        self.collector = collector
        self.queue = queue
        self.resource = resource
        self.version = version
        self.log = log
    }

    /// Exports everything that is queued now.
    mutating func drain() async {
        let spans = queue.takeAll()
        for start in stride(from: 0, to: spans.count, by: settings.batchSize) {
            let batch = Array(spans[start..<min(start + settings.batchSize, spans.count)])
            let exported = Task.isCancelled ? 0 : await export(batch)
            queue.count(exported: exported, failed: batch.count - exported)
        }
    }

    /// Returns the number of spans that the collector has accepted.
    private mutating func export(_ spans: [TraceSpan]) async -> Int {
        guard let body = encode(spans) else { return 0 }
        var spent = Duration.zero
        var isRetry = false
        repeat {
            if pendingDelay > .zero {
                guard (try? await pause(pendingDelay)) != nil else { return 0 }
                if isRetry { spent += pendingDelay }
                pendingDelay = .zero
            }
            let start = ContinuousClock.now
            let timeout = min(settings.requestTimeout, settings.exportTimeout - spent)
            let outcome = await collector.post(body, timeout: timeout)
            spent += start.duration(to: .now)
            if let accepted = conclude(outcome, spanCount: spans.count) { return accepted }
            isRetry = true
        } while spent + pendingDelay < settings.exportTimeout
        return 0
    }

    /// Returns the number of accepted spans, or nil if the batch should be sent again.
    private mutating func conclude(_ outcome: ExportOutcome, spanCount: Int) -> Int? {
        switch outcome {
        case .accepted(let rejectedCount):
            onAttempt(true)
            backoff = OTLPLimits.backoffMin
            if rejectedCount > 0 {
                warn(
                    "the collector rejected \(min(rejectedCount, spanCount)) of \(spanCount) spans"
                )
            } else if isFailureLogged {
                isFailureLogged = false
                log.tell(LogRecord(.info, "exporting spans again", [endpointField]))
            }
            return spanCount - min(rejectedCount, spanCount)
        case .failed(let reason):
            onAttempt(false)
            warn(reason)
            return 0
        case .retryable(let reason, let retryAfter):
            onAttempt(false)
            warn(reason)
            // A collector that asks for no wait at all must not be polled in a tight loop.
            pendingDelay =
                retryAfter.map { max($0, OTLPLimits.backoffMin) } ?? backoff
                * Double.random(in: 0.5...1)
            backoff = min(backoff * 2, OTLPLimits.backoffMax)
            return nil
        }
    }

    private var endpointField: LogRecord.Field { .text("endpoint", settings.endpointLabel) }

    private mutating func warn(_ reason: String) {
        guard !Task.isCancelled,
            lastWarning.map({ $0.duration(to: .now) >= OTLPLimits.warningInterval }) ?? true
        else { return }
        (lastWarning, isFailureLogged) = (.now, true)
        log.tell(LogRecord(.warn, "cannot export spans", [endpointField, .text("reason", reason)]))
    }

    private mutating func encode(_ spans: [TraceSpan]) -> ByteSlice? {
        // A stable offset keeps a span inside its parent even if they are in different batches.
        let measured = Self.measureClockOffset()
        if (measured - clockOffset).magnitude > OTLPLimits.clockStepNanoseconds {
            clockOffset = measured
        }
        let request = ExportRequest(
            resource: resource,
            scope: ("martlet", version),
            spans: spans,
            clockOffset: clockOffset
        )
        let body = settings.encoding == .json ? request.json : request.protobuf
        return settings.usesGzip ? CompressionCodec.gzip.compressed(body, level: 1) : body
    }

    /// A thread that is preempted between the two readings measures too little, so the largest counts.
    private static func measureClockOffset() -> Int64 {
        (0..<3).reduce(.min) { best, _ in
            max(best, nanoseconds(of: CLOCK_REALTIME) - nanoseconds(of: CLOCK_MONOTONIC))
        }
    }

    private static func nanoseconds(of clock: clockid_t) -> Int64 {
        var time = timespec()
        clock_gettime(clock, &time)
        return Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec)
    }
}
