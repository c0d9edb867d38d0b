public import MartletModel

/// Identifies a log entry, and by Raft's log matching property also its payload.
public struct JournalEntryID: Hashable, Sendable {
    let group: GroupID
    let index: LogIndex
    let term: Term

    public init(group: GroupID, index: LogIndex, term: Term) {
        self.group = group
        self.index = index
        self.term = term
    }
}

/// The location of some bytes of a journal batch, with all that is needed to decrypt them (docs/design/streams.md).
///
///     file number, salt, batch number: UInt64
///     · position of the body, its plaintext length, offset in it, byte count: UInt32
public struct JournalExtent: Sendable {
    public static let encodedBytes = 40

    let file: UInt64
    let salt: UInt64
    let batch: UInt64
    let bodyPosition: Int
    let bodyBytes: Int

    /// The bytes within the plaintext body; never empty.
    var range: Range<Int>

    public var byteCount: Int { range.count }

    /// A part of the extent; `part` counts from its start.
    public subscript(part: Range<Int>) -> JournalExtent {
        precondition(part.lowerBound >= 0 && part.upperBound <= byteCount && !part.isEmpty)
        var extent = self
        extent.range = range.lowerBound + part.lowerBound..<range.lowerBound + part.upperBound
        return extent
    }

    /// The range of the file that is needed to read the extent.
    func storedRange(under cipher: (any BatchCipher)?) -> Range<Int> {
        let stored = cipher?.sealedRange(of: range, inBodyOf: bodyBytes) ?? range
        return bodyPosition + stored.lowerBound..<bodyPosition + stored.upperBound
    }

    /// Joins the leading extents that share encrypted records, so that each record is decrypted once.
    static func span(
        startOf extents: ArraySlice<JournalExtent>,
        under cipher: (any BatchCipher)?
    ) -> (span: JournalExtent, count: Int) {
        var (span, count) = (extents[extents.startIndex], 1)
        for next in extents.dropFirst() {
            guard next.body == span.body, next.range.lowerBound >= span.range.upperBound,
                next.storedRange(under: cipher).overlaps(span.storedRange(under: cipher))
            else { break }
            span.range = span.range.lowerBound..<next.range.upperBound
            count += 1
        }
        return (span, count)
    }

    private var body: (UInt64, UInt64, UInt64, Int, Int) {
        (file, salt, batch, bodyPosition, bodyBytes)
    }

    public func encode(into writer: inout ByteWriter) {
        for number in [file, salt, batch] { writer.integer(number) }
        for number in [bodyPosition, bodyBytes, range.lowerBound, range.count] {
            writer.integer(UInt32(number))
        }
    }
}

extension JournalExtent {
    public init(_ reader: inout ByteReader) throws(DecodeError) {
        file = try reader.integer()
        salt = try reader.integer()
        batch = try reader.integer()
        bodyPosition = Int(try reader.integer(UInt32.self))
        bodyBytes = Int(try reader.integer(UInt32.self))
        let start = Int(try reader.integer(UInt32.self))
        range = start..<start + Int(try reader.integer(UInt32.self))
        guard !range.isEmpty, range.upperBound <= bodyBytes,
            bodyPosition + bodyBytes <= JournalLimits.extentEndMax
        else { throw .malformed("invalid journal extent") }
    }
}
