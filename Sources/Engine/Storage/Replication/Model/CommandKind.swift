/// Identifies a command within the header of a log entry.
///
/// The numbers are stored on disk.
///
/// Each state machine declares its kinds as static constants.
public struct CommandKind: Sendable, Hashable, CustomStringConvertible {
    /// The number of possible kinds; the header uses the eighth bit as a flag.
    public static let count = 128

    public let rawValue: UInt8

    public init(_ number: UInt8) {
        precondition(number < Self.count, "a command kind has seven bits")
        rawValue = number
    }

    public var description: String { "command \(rawValue)" }
}
