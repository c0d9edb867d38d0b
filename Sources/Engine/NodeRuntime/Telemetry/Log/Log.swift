public import Logging
internal import Synchronization

/// A node's log: a swift-log `Logger` that writes one line per record to standard error.
///
/// It can be used from any thread. Records keep the order and the types of their fields.
public struct Log: Sendable {
    /// The logger to pass to libraries, so that their messages appear in the node's format.
    public let logger: Logger

    /// Sees every record that is passed to ``tell(_:)``, whatever the log level, on the caller's thread.
    public var observer: (@Sendable (LogRecord) -> Void)?

    /// A log that writes nothing.
    public static let silent = Log(
        LineLogHandler(node: "", level: .error, format: .text, output: { _ in })
    )

    private static let isBootstrapped = Atomic(false)

    public init(node: String, level: LogLevel = .info, format: LogFormat = .text) {
        self.init(LineLogHandler(node: node, level: level, format: format))
    }

    init(_ handler: LineLogHandler) {
        logger = Logger(label: "martlet") { _ in handler }
    }

    public func tell(_ record: LogRecord) {
        observer?(record)
        logger.log(
            level: Logger.Level(record.level),
            "\(record.message)",
            metadata: record.metadata
        )
    }

    /// Makes this log the destination of the loggers that libraries create themselves.
    ///
    /// Only the first call in a process has an effect.
    public func bootstrapLoggingSystem() {
        guard !Self.isBootstrapped.exchange(true, ordering: .relaxed) else { return }
        let handler = logger.handler
        LoggingSystem.bootstrap { _ in handler }
    }
}
