internal import FoundationEssentials
internal import Glibc
internal import Logging

/// The swift-log backend that writes Martlet's text and JSON lines.
struct LineLogHandler: LogHandler {
    var logLevel: Logger.Level
    var metadata = Logger.Metadata()
    var metadataProvider: Logger.MetadataProvider?

    private let node: String
    private let line: LogLine
    private let now: @Sendable () -> Date
    private let output: @Sendable ([UInt8]) -> Void

    /// Creates a handler that calls `output` once for each complete line.
    init(
        node: String,
        level: LogLevel,
        format: LogFormat,
        now: @escaping @Sendable () -> Date = { Date() },
        output: @escaping @Sendable ([UInt8]) -> Void = Self.writeToStandardError
    ) {
        self.node = node
        self.now = now
        self.output = output
        logLevel = Logger.Level(level)
        line = LogLine(format: format)
    }

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    func log(event: LogEvent) {
        var merged = metadata
        merged.merge(metadataProvider?.get() ?? [:]) { $1 }
        merged.merge(event.metadata ?? [:]) { $1 }
        if let error = event.error { merged["error"] = "\(error)" }
        let record = LogRecord(level: event.level, message: event.message, metadata: merged)
        let time = now().formatted(Date.ISO8601FormatStyle(includingFractionalSeconds: true))
        output(line.encode(record, node: node, time: time))
    }

    /// Uses a single write, so that lines from different threads do not interleave.
    ///
    /// Errors are ignored: a log that cannot be written is no reason to stop serving.
    @Sendable static func writeToStandardError(_ line: [UInt8]) {
        _ = line.withUnsafeBytes { write(STDERR_FILENO, $0.baseAddress, $0.count) }
    }
}
