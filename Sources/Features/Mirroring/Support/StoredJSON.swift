internal import FoundationEssentials
internal import MartletModel

/// State that a mirror keeps on its target, as JSON with a format version.
protocol StoredJSON: Codable, Sendable {
    var version: Int { get }

    /// Whether the numbers are in ranges in which no arithmetic overflows.
    var isValid: Bool { get }
}

extension StoredJSON {
    var encoded: ByteSlice {
        get throws {
            let encoder = JSONEncoder()
            encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
            return ByteSlice([UInt8](try encoder.encode(self)))
        }
    }

    /// Nil for malformed bytes and for other versions than 1.
    init?(decoding bytes: ByteSlice) {
        guard let value = try? BoundedDecoder().decode(Self.self, from: bytes.array),
            value.version == 1, value.isValid
        else { return nil }
        self = value
    }
}

extension Int64 {
    /// Whether this can be an offset, a revision or a time.
    var isPosition: Bool { (0..<1 << 62).contains(self) }
}
