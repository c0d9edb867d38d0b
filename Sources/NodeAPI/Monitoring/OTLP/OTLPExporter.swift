internal import MartletFormats
public import MartletNodeRuntime
public import NIOSSL
internal import Synchronization

/// Sends a node's spans to a collector from a task of its own.
///
/// Shards only append to ``queue``, so no request ever waits for the collector.
public final class OTLPExporter: Sendable {
    /// Whether the last attempt to export failed; it is shared with the task.
    private final class Health: Sendable {
        let isFailing = Atomic(false)
    }

    public let queue: SpanQueue
    private let wakeups: AsyncStream<Void>.Continuation
    private let health: Health
    private let timer: Task<Void, Never>
    private let worker: Task<Void, Never>

    /// Starts the exporter, which connects when it has its first batch.
    ///
    /// - Parameters:
    ///   - settings: The values of the `OTEL_*` variables.
    ///   - tls: The configuration for an https endpoint.
    ///   - resource: The attributes that describe the node, unless the variables replace them.
    ///   - version: Martlet's version.
    ///   - log: The destination of warnings about failed exports.
    /// - Throws: `CLIError` if the proxy variables cannot be used.
    public convenience init(
        _ settings: OTLPSettings,
        tls: TLSConfiguration,
        resource: [(key: String, value: String)],
        version: String,
        log: Log
    ) throws {
        let agent = "Martlet-OTLP-Exporter-Swift/\(version)"
        self.init(
            settings,
            collector: try HTTPCollector(settings, tls: tls, userAgent: agent),
            resource: resource,
            version: version,
            log: log
        )
    }

    init(
        _ settings: OTLPSettings,
        collector: any Collector,
        resource: [(key: String, value: String)],
        version: String,
        log: Log
    ) {
        let (signals, wakeups) = AsyncStream.makeStream(
            of: Void.self,
            bufferingPolicy: .bufferingNewest(1)
        )
        let queue = SpanQueue(capacity: settings.queueSize, batchSize: settings.batchSize) {
            wakeups.yield()
        }
        let health = Health()
        self.queue = queue
        self.wakeups = wakeups
        self.health = health
        timer = Task {
            while (try? await Task.sleep(for: settings.scheduleDelay)) != nil { wakeups.yield() }
        }
        worker = Task {
            var sender = BatchSender(
                settings,
                collector: collector,
                queue: queue,
                resource: settings.resource(over: resource),
                version: version,
                log: log
            )
            sender.onAttempt = { health.isFailing.store(!$0, ordering: .relaxed) }
            for await _ in signals { await sender.drain() }
            await sender.drain()
            collector.close()
        }
    }

    /// Exports what is queued and stops, within a second; it does not wait for a failing collector.
    public func stop() async {
        timer.cancel()
        wakeups.finish()
        let limit = health.isFailing.load(ordering: .relaxed) ? .zero : OTLPLimits.shutdownFlushMax
        // Cancelling does not interrupt everything, such as a DNS lookup, so the worker is not awaited.
        let (ends, continuation) = AsyncStream.makeStream(of: Void.self)
        let deadline = Task {
            try? await Task.sleep(for: limit)
            continuation.finish()
        }
        Task { [worker] in
            await worker.value
            deadline.cancel()
        }
        for await _ in ends {}
        worker.cancel()
    }
}
