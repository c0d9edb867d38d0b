internal import MartletBytes
public import MartletRESPWire

/// An error reply; where Redis has the same error, the text is the same, because clients match it.
public struct CommandError: Error, Sendable, Equatable {
    /// A code such as `ERR`, and then the message.
    public let text: String

    public init(_ text: String) { self.text = text }

    public static let syntax = CommandError("ERR syntax error")
    public static let notInteger = CommandError("ERR value is not an integer or out of range")
    public static let keyTooLarge = CommandError(
        "ERR a key or field has at most \(CacheKey.bytesMax) bytes"
    )
    static let notFloat = CommandError("ERR value is not a valid float")
    static let overflow = CommandError("ERR increment or decrement would overflow")
    static let wrongType = CommandError(
        "WRONGTYPE Operation against a key holding the wrong kind of value"
    )
    static let stringTooLarge = CommandError(
        "ERR string exceeds maximum allowed size (\(Store.valueBytesMax) bytes)"
    )

    static func entryTooLarge(limit: Int) -> CommandError {
        CommandError("OOM the key and its value would be larger than \(limit) bytes")
    }

    static func invalidExpiry(in command: Command) -> CommandError {
        CommandError("ERR invalid expire time in '\(command.name)' command")
    }

    public static func arity(of name: String) -> CommandError {
        CommandError("ERR wrong number of arguments for '\(name)' command")
    }

    public static func unknownCommand(_ request: Request) -> CommandError {
        var arguments = ""
        for index in 1..<request.count where arguments.utf8.count < 128 {
            arguments += "'\(request.excerpt(index, limit: 128 - arguments.utf8.count))' "
        }
        return CommandError(
            "ERR unknown command '\(request.excerpt(0))', with args beginning with: \(arguments)"
        )
    }
}

extension Request {
    public func integer(_ index: Int) throws(CommandError) -> Int64 {
        guard let number = self[index].integer else { throw .notInteger }
        return number
    }

    /// The beginning of an argument, for an error message.
    public func excerpt(_ index: Int, limit: Int = 128) -> String {
        self[index][0..<min(limit, self[index].count)].text
    }
}

extension RESPWriter {
    public mutating func error(_ error: CommandError) { self.error(error.text) }
}
