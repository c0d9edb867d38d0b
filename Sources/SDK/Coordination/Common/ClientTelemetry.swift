package import CoreMetrics
internal import Synchronization
package import Tracing

/// A client's metrics and spans.
///
/// Every metric is named `martlet.client.<name>` and has the dimension `api`.
package final class ClientTelemetry: Sendable {
    private struct TimerKey: Hashable {
        var operation: String
        var error: String
    }

    private let api: String
    private let factory: any MetricsFactory
    private let tracer: any Tracer

    /// Bounded by the number of operations times the number of error codes.
    private let timers = Mutex<[TimerKey: CoreMetrics.Timer]>([:])

    /// Creates the telemetry of one client, whose `api` is `coordination`, `streams` or `services`.
    package init(api: String, _ configuration: ClientConfiguration) {
        self.api = api
        factory = configuration.metrics ?? MetricsSystem.factory
        tracer = configuration.tracer ?? InstrumentationSystem.tracer
    }

    /// Creates a counter, which a caller on a hot path should keep.
    package func counter(_ name: String, _ dimensions: [(String, String)] = []) -> Counter {
        Counter(label: label(name), dimensions: [("api", api)] + dimensions, factory: factory)
    }

    /// Creates a gauge, which a caller on a hot path should keep.
    package func gauge(_ name: String, _ dimensions: [(String, String)] = []) -> Gauge {
        Gauge(label: label(name), dimensions: [("api", api)] + dimensions, factory: factory)
    }

    /// Runs `body` in a span, and records its duration in `martlet.client.operation.duration`.
    ///
    /// `operation` must come from a fixed set, because it is a metric dimension. `parent` defaults to
    /// the current task's context.
    package func measure<Value>(
        _ operation: String,
        kind: SpanKind = .client,
        attributes: [String: String] = [:],
        parent: ServiceContext? = nil,
        _ body: () async throws -> Value
    ) async throws -> Value {
        let context = parent ?? ServiceContext.current ?? .topLevel
        let span = tracer.startAnySpan(operation, context: context, ofKind: kind)
        if span.isRecording {
            for (name, value) in attributes { span.attributes[name] = value }
        }
        let start = ContinuousClock.now
        var failure = "none"
        defer {
            span.end()
            timer(TimerKey(operation: operation, error: failure))
                .recordNanoseconds((ContinuousClock.now - start).wholeNanoseconds)
        }
        do {
            return try await ServiceContext.$current.withValue(span.context) { try await body() }
        } catch {
            failure =
                (error as? MartletError)?.code.description
                ?? (error is CancellationError ? "cancelled" : "other")
            span.attributes["error.type"] = failure
            span.recordError(error)
            span.setStatus(SpanStatus(code: .error))
            throw error
        }
    }

    /// The headers, such as `traceparent`, that propagate the current task's trace context.
    package func traceHeaders() -> [String: String] {
        guard let context = ServiceContext.current else { return [:] }
        var headers: [String: String] = [:]
        tracer.inject(context, into: &headers, using: HeaderCarrier())
        return headers
    }

    /// The trace context that a received record's headers propagate.
    package func context(from headers: [String: String]) -> ServiceContext {
        var context = ServiceContext.current ?? .topLevel
        tracer.extract(headers, into: &context, using: HeaderCarrier())
        return context
    }

    private func label(_ name: String) -> String { "martlet.client." + name }

    private func timer(_ key: TimerKey) -> CoreMetrics.Timer {
        timers.withLock { timers in
            if let timer = timers[key] { return timer }
            let timer = CoreMetrics.Timer(
                label: label("operation.duration"),
                dimensions: [
                    ("api", api), ("operation", key.operation), ("error.type", key.error),
                ],
                factory: factory
            )
            timers[key] = timer
            return timer
        }
    }
}

private struct HeaderCarrier: Injector, Extractor {
    func inject(_ value: String, forKey key: String, into carrier: inout [String: String]) {
        carrier[key.lowercased()] = value
    }

    func extract(key: String, from carrier: [String: String]) -> String? {
        carrier[key] ?? carrier[key.lowercased()]
    }
}
