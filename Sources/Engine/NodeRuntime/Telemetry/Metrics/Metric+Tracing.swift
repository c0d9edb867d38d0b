extension Metric {
    /// The metrics of tracing and of the slow-request log.
    public static var tracing: [Metric] {
        [slowRequests, tracesRateLimited, spansQueued, spansExported, spansDropped]
    }

    public static let slowRequests = Metric(
        "martlet_slow_requests_total",
        .counter,
        "Requests that exceeded the slow-request threshold, whether or not they were logged."
    )
    public static let tracesRateLimited = Metric(
        "martlet_trace_requests_limited_total",
        .counter,
        "Requests that the sampler chose but that were not traced because of the trace rate limit."
    )
    public static let spansQueued = Metric(
        "martlet_trace_spans_queued",
        .gauge,
        "Spans that wait for the exporter."
    )
    public static let spansExported = Metric(
        "martlet_trace_spans_exported_total",
        .counter,
        "Spans that the collector has accepted."
    )
    public static let spansDropped = Metric(
        "martlet_trace_spans_dropped_total",
        .counter,
        labels: ["reason"],
        "Spans that were lost because the queue was full (queue_full) or the export failed (export_failed)."
    )
}
