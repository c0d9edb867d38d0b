public import MartletFormats
public import MartletModel

/// An error reply; where Redis has the same error, the text is the same, because clients match it.
public struct CommandError: Error, Sendable, Equatable {
    /// A code such as `ERR`, and then the message.
    public let text: String

    public init(_ text: String) { self.text = text }

    public init(reply: ByteSlice) { self.init(reply[1..<reply.count - 2].text) }

    /// The error codes that callers tell apart.
    public enum Code: Substring, Sendable {
        case noPermission = "NOPERM"
        case loginRequired = "NOAUTH"
        case unavailable = "CLUSTERDOWN"
        case wrongType = "WRONGTYPE"
        case outOfMemory = "OOM"
    }

    /// Nil for `ERR` and the other codes.
    public var code: Code? { Code(rawValue: text.prefix { $0 != " " }) }
    public var message: String { String(text.drop { $0 != " " }.dropFirst()) }

    public static let syntax = CommandError("ERR syntax error")
    public static let notInteger = CommandError("ERR value is not an integer or out of range")
    public static let keyTooLarge = CommandError(
        "ERR a key or field has at most \(CacheKey.bytesMax) bytes"
    )
    static let memberTooLarge = CommandError("ERR a member has at most \(CacheKey.bytesMax) bytes")
    static let noSuchKey = CommandError("ERR no such key")
    static let notFloat = CommandError("ERR value is not a valid float")
    static let overflow = CommandError("ERR increment or decrement would overflow")
    static let wrongType = CommandError(
        "WRONGTYPE Operation against a key holding the wrong kind of value"
    )

    static func stringTooLarge(_ limit: Int) -> CommandError {
        CommandError("ERR string exceeds maximum allowed size (\(limit) bytes)")
    }

    static func entryTooLarge(limit: Int) -> CommandError {
        CommandError("OOM the key and its value would be larger than \(limit) bytes")
    }

    static func invalidExpiry(in command: Command) -> CommandError {
        CommandError("ERR invalid expire time in '\(command.name)' command")
    }

    public static func arity(of name: String) -> CommandError {
        CommandError("ERR wrong number of arguments for '\(name)' command")
    }

    /// Unlike Redis, it quotes no argument: those of `ACL SETUSER` or a mistyped `AUTH` are passwords.
    public static func unknownCommand(_ request: Request) -> CommandError {
        CommandError("ERR unknown command '\(request.excerpt(0))'")
    }
}

extension Request {
    public func integer(_ index: Int) throws(CommandError) -> Int64 {
        guard let number = self[index].integer else { throw .notInteger }
        return number
    }

    /// An integer whose sign selects a direction or mode, and whose magnitude is an `Int` too.
    func signedCount(_ index: Int) throws(CommandError) -> Int {
        let count = try integer(index)
        guard count != .min else {
            throw CommandError(
                "ERR value is out of range, value must between \(-Int64.max) and \(Int64.max)"
            )
        }
        return Int(count)
    }

    func number(_ index: Int, atLeast least: Int64, _ message: String) throws(CommandError) -> Int {
        guard let number = self[index].integer, number >= least else {
            throw CommandError("ERR \(message)")
        }
        return Int(number)
    }

    /// The optional count after the key of `LPOP` and the like.
    func popCount() throws(CommandError) -> Int? {
        count > 2 ? try number(2, atLeast: 0, "value is out of range, must be positive") : nil
    }

    /// Which of two words an argument is.
    func isSecond(_ index: Int, of first: Keyword, _ second: Keyword) throws(CommandError) -> Bool {
        guard keyword(index) == first || keyword(index) == second else { throw .syntax }
        return keyword(index) == second
    }

    /// The beginning of an argument, for an error message.
    public func excerpt(_ index: Int) -> String {
        self[index][0..<min(128, self[index].count)].text
    }
}

extension RESPWriter {
    public mutating func error(_ error: CommandError) { self.error(error.text) }
}
