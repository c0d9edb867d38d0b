internal import MartletController
internal import MartletModel

/// An upper bound on what one entry of a system keyspace takes once its service has decoded it.
///
/// Decoded JSON grows with the number of its values far more than with its length. The weights include
/// spare capacity and the allocator's headers; `test_view_memory.py` compares them with real views.
struct ViewCost {
    /// The entry's slots in its view's tables, each of which is at least a quarter full.
    private static let entryBytes = 1_536
    private static let containerBytes = 128
    private static let itemBytes = 96

    /// A string above `inlineTextBytes` is an allocation of its own.
    private static let textBytes = 56
    private static let inlineTextBytes = 15

    /// A character can become `\uXXXX` in a prepared response.
    private static let escapeBytes = 5

    let service: SystemKeyspaceName

    func of(_ key: ByteSlice, _ value: ByteSlice) -> Int {
        let bytes = value.array
        let fixed = Self.entryBytes + 3 * key.count
        let line = bytes.prefix { $0 != UInt8(ascii: "\n") }
        switch service {
        // A schema's text stays text, and only the first line of a flag set's history is read.
        case .schemas where key.array.starts(with: "schemas/".utf8):
            return fixed + Self.ofJSON(line) + 2 * (bytes.count - line.count)
        case .flags where key.array.starts(with: "versions/".utf8):
            return fixed + Self.ofJSON(line)
        // A flag set is kept both as a document and as compiled rules.
        case .flags: return fixed + 2 * Self.ofJSON(bytes[...])
        case .schemas, .services, .cache: return fixed + Self.ofJSON(bytes[...])
        }
    }

    /// Accepts any bytes; a view keeps nothing of invalid JSON.
    private static func ofJSON(_ bytes: ArraySlice<UInt8>) -> Int {
        var cost = 2 * bytes.count
        var textStart: Int?
        var index = bytes.startIndex
        while index < bytes.endIndex {
            switch (bytes[index], textStart) {
            case (UInt8(ascii: "\""), nil): textStart = index + 1
            case (UInt8(ascii: "\""), let start?):
                if index - start > inlineTextBytes { cost += textBytes }
                textStart = nil
            case (UInt8(ascii: "\\"), _):
                cost += escapeBytes
                index += 1
            case (0x7f, _): cost += escapeBytes
            case (UInt8(ascii: ","), nil): cost += itemBytes
            case (UInt8(ascii: "["), nil), (UInt8(ascii: "{"), nil):
                cost += containerBytes + itemBytes
            default: break
            }
            index += 1
        }
        return cost
    }
}
