public import MartletFormats
public import MartletModel

/// The options of `SCAN`, `HSCAN`, `SSCAN` and `ZSCAN`.
public struct ScanOptions: Sendable {
    /// A larger `COUNT` is lowered to this, which the protocol allows.
    static let countMax = 10_000

    /// Matching takes time in proportion to the pattern's length times the key's.
    static let patternBytesMax = 512

    public private(set) var pattern: ByteSlice = "*"
    public private(set) var count = 10

    /// One of Redis's types, or `any`.
    public private(set) var type = "any"
    private(set) var omitsValues = false

    public init(_ request: Request, of command: Command) throws(CommandError) {
        var index = command == .scan ? 2 : 3
        while index < request.count {
            let hasValue = index + 1 < request.count
            switch request.keyword(index) {
            case "match" where hasValue: pattern = try Self.pattern(request[index + 1])
            case "count" where hasValue:
                count = Int(min(try request.integer(index + 1), Int64(Self.countMax)))
                guard count > 0 else { throw .syntax }
            case "type" where hasValue && command == .scan:
                type = request.excerpt(index + 1).lowercased()
                guard ["string", "hash", "list", "set", "zset", "stream"].contains(type) else {
                    throw CommandError("ERR unknown type name '\(request.excerpt(index + 1))'")
                }
            case "novalues" where command == .hscan, "noscores" where command == .zscan:
                omitsValues = true
                index -= 1
            default: throw .syntax
            }
            index += 2
        }
    }

    public static func cursor(_ text: ByteSlice) throws(CommandError) -> UInt64 {
        guard text.count <= 20, let cursor = UInt64(text.text) else {
            throw CommandError("ERR invalid cursor")
        }
        return cursor
    }

    public static func pattern(_ text: ByteSlice) throws(CommandError) -> ByteSlice {
        guard text.count <= patternBytesMax else {
            throw CommandError("ERR a pattern has at most \(patternBytesMax) bytes")
        }
        return text
    }
}
