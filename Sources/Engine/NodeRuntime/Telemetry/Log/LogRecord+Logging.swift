internal import Logging

/// A metadata value that remembers its field's position and type, which a dictionary would lose.
private struct OrderedValue: CustomStringConvertible, Sendable {
    let position: Int
    let value: LogRecord.Value

    var description: String {
        switch value {
        case .text(let text): text
        case .number(let number): "\(number)"
        }
    }
}

extension LogRecord {
    /// The names that begin every line, which a library's metadata must not repeat.
    private static let reservedNames: Set = ["time", "level", "node", "msg"]

    /// The fields as swift-log metadata.
    var metadata: Logger.Metadata {
        var metadata = Logger.Metadata()
        for (position, field) in fields.enumerated() {
            let value = OrderedValue(position: position, value: field.value)
            metadata[field.name] = .stringConvertible(value)
        }
        return metadata
    }

    /// Creates a record from a swift-log message.
    ///
    /// The fields of Martlet's own records keep their order. A library's metadata follows as text,
    /// sorted by key.
    init(level: Logger.Level, message: Logger.Message, metadata: Logger.Metadata) {
        let fields = metadata.map { key, value -> (position: Int, field: Field) in
            guard case .stringConvertible(let ordered as OrderedValue) = value else {
                return (.max, .text(Self.fieldName(for: key), value.description))
            }
            return (ordered.position, Field(key, ordered.value))
        }
        let sorted = fields.sorted { ($0.position, $0.field.name) < ($1.position, $1.field.name) }
        self.init(LogLevel(level), message.description, sorted.map(\.field))
    }

    /// Returns a name for a library's key that is safe without quotes in the text format.
    private static func fieldName(for key: String) -> String {
        guard !key.isEmpty, !reservedNames.contains(key) else { return "_" + key }
        return String(
            key.map { $0.isASCII && ($0.isLetter || $0.isNumber || ".-".contains($0)) ? $0 : "_" }
        )
    }
}

extension LogLevel {
    init(_ level: Logger.Level) {
        switch level {
        case .trace, .debug: self = .debug
        case .info, .notice: self = .info
        case .warning: self = .warn
        case .error, .critical: self = .error
        }
    }
}

extension Logger.Level {
    init(_ level: LogLevel) {
        switch level {
        case .debug: self = .debug
        case .info: self = .info
        case .warn: self = .warning
        case .error: self = .error
        }
    }
}
