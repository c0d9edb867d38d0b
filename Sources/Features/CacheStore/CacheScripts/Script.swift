internal import Crypto
public import MartletModel

/// The text of a Lua script, and what its shebang declares.
public final class Script: Sendable {
    static let bytesMax = 256 << 10

    public let source: ByteSlice

    /// The SHA-1 of the source, as 40 lowercase hexadecimal digits.
    public let sha: ByteSlice

    /// Whether the script has the flag `no-writes`.
    public let isReadOnly: Bool

    /// The source without its shebang, but with the same line numbers.
    let code: ByteSlice

    public init(_ text: ByteSlice) throws(ScriptError) {
        guard text.count <= Self.bytesMax else { throw .tooLarge }
        let source = text.compacted
        var start = 0
        if source.count >= 2, source[0..<2] == "#!" {
            guard let end = (0..<source.count).first(where: { source[$0] == UInt8(ascii: "\n") }),
                end <= Self.shebangBytesMax
            else { throw ScriptError("ERR Invalid script shebang") }
            start = end
        }
        isReadOnly =
            start > 0 ? try Self.flags(in: source[0..<start].text).contains("no-writes") : false
        self.source = source
        code = source[start..<source.count]
        sha = Self.sha(of: source)
    }

    /// Whether the script has a shebang without `no-writes`.
    public var declaresWrites: Bool { code.count < source.count && !isReadOnly }

    static func sha(of bytes: ByteSlice) -> ByteSlice {
        var text: [UInt8] = []
        for byte in bytes.withUnsafeBytes({ Insecure.SHA1.hash(data: $0) }) {
            text.append(hexDigits[Int(byte >> 4)])
            text.append(hexDigits[Int(byte & 15)])
        }
        return ByteSlice(text)
    }

    private static let hexDigits: ByteSlice = "0123456789abcdef"
    private static let shebangBytesMax = 1_024

    /// All but the first concern states that the cache does not have, such as a stale replica.
    private static let knownFlags: [Substring] = [
        "no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys",
    ]

    private static func flags(in shebang: String) throws(ScriptError) -> [Substring] {
        let words = shebang.split(whereSeparator: \.isWhitespace)
        guard words.first == "#!lua" else {
            throw ScriptError("ERR Unexpected engine in script shebang: \(words.first ?? "")")
        }
        var flags: [Substring] = []
        for option in words.dropFirst() {
            guard option.hasPrefix("flags=") else {
                throw ScriptError("ERR Unknown lua shebang option: \(option)")
            }
            flags += option.dropFirst("flags=".count).split(separator: ",")
        }
        if let unknown = flags.first(where: { !knownFlags.contains($0) }) {
            throw ScriptError("ERR Unexpected flag in script shebang: \(unknown)")
        }
        return flags
    }
}
