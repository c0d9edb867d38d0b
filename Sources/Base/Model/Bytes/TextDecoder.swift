/// Converts text to UTF-8 by its byte order mark, as Notepad and PowerShell write it, and drops the mark.
///
/// Input without a mark stays as it is, so its reader decides what to do with bytes that are not UTF-8.
public struct TextDecoder: Sendable {
    public enum Failure: String, Error {
        case utf32 = "it is UTF-32"
        case invalidUTF16 = "it starts with a UTF-16 byte order mark, but is damaged or incomplete"
    }

    private enum Encoding {
        case utf8, utf16LittleEndian, utf16BigEndian, utf32
    }

    /// A mark comes before those that it starts with.
    private static let marks: [(bytes: [UInt8], encoding: Encoding)] = [
        ([0xff, 0xfe, 0, 0], .utf32), ([0, 0, 0xfe, 0xff], .utf32),
        ([0xff, 0xfe], .utf16LittleEndian), ([0xfe, 0xff], .utf16BigEndian),
        ([0xef, 0xbb, 0xbf], .utf8),
    ]

    /// Nil until the input has shown whether it has a mark.
    private var encoding: Encoding?

    /// Input that does not yet complete the mark or a character.
    private var pending: [UInt8] = []

    public init() {}

    /// Converts a whole text.
    public static func utf8(_ bytes: [UInt8]) throws(Failure) -> [UInt8] {
        var decoder = TextDecoder()
        return try decoder.utf8(adding: bytes, isEnd: true)
    }

    /// Returns the text that the next chunk of the input completes.
    public mutating func utf8(adding chunk: [UInt8], isEnd: Bool) throws(Failure) -> [UInt8] {
        var bytes = pending.isEmpty ? chunk : pending + chunk
        pending = []
        if encoding == nil {
            if !isEnd, Self.marks.contains(where: { $0.bytes.dropLast().starts(with: bytes) }) {
                pending = bytes
                return []
            }
            let mark = Self.marks.first { bytes.starts(with: $0.bytes) }
            if let mark { bytes.removeFirst(mark.bytes.count) }
            encoding = mark?.encoding ?? .utf8
        }
        switch encoding {
        case .utf8, nil: return bytes
        case .utf32: throw .utf32
        case .utf16LittleEndian, .utf16BigEndian: return try convertUTF16(bytes, isEnd: isEnd)
        }
    }

    private mutating func convertUTF16(_ bytes: [UInt8], isEnd: Bool) throws(Failure) -> [UInt8] {
        var units = stride(from: 0, to: bytes.count - 1, by: 2).map { index -> UInt16 in
            let unit = UInt16(bytes[index]) << 8 | UInt16(bytes[index + 1])
            return encoding == .utf16LittleEndian ? unit.byteSwapped : unit
        }
        if let last = units.last, UTF16.isLeadSurrogate(last) { units.removeLast() }
        pending = Array(bytes[(units.count * 2)...])
        guard let text = String(validating: units, as: UTF16.self), !isEnd || pending.isEmpty else {
            throw .invalidUTF16
        }
        return Array(text.utf8)
    }
}
