internal import MartletModel

/// A domain name; it keeps the case of its labels, which comparisons ignore (RFC 4343).
public struct DNSName: Sendable, Hashable {
    static let labelBytesMax = 63

    /// The length on the wire, including the length bytes and the root.
    static let bytesMax = 255

    /// From left to right, without the root.
    let labels: [[UInt8]]

    /// Creates a name from labels of 1 to 63 bytes that fit in 255 bytes on the wire.
    public init(_ labels: [String]) {
        self.labels = labels.map { Array($0.utf8) }
        precondition(self.labels.allSatisfy { (1...Self.labelBytesMax).contains($0.count) })
        precondition(self.labels.reduce(1) { $0 + 1 + $1.count } <= Self.bytesMax)
    }

    /// Reads a name without compression pointers; the first name of a message has nothing to point to.
    init(from reader: inout ByteReader) throws(DecodeError) {
        let start = reader.position
        var labels: [[UInt8]] = []
        while case let length = Int(try reader.byte()), length > 0 {
            guard length <= Self.labelBytesMax else { throw .malformed("label type") }
            labels.append(try reader.slice(length).array)
            guard reader.position - start < Self.bytesMax else { throw .tooLarge("name") }
        }
        self.labels = labels
    }

    /// Skips a name without following its compression pointer.
    static func skip(in reader: inout ByteReader) throws(DecodeError) {
        while case let length = Int(try reader.byte()), length > 0 {
            if length >= 0xc0 { return try reader.skip(1) }
            guard length <= labelBytesMax else { throw .malformed("label type") }
            try reader.skip(length)
        }
    }

    /// Returns the labels to the left of `zone` in lower case, or nil if the name is outside the zone.
    public func labels(under zone: DNSName) -> [String]? {
        let (own, suffix) = (folded, zone.folded)
        guard own.suffix(suffix.count).elementsEqual(suffix) else { return nil }
        return own.dropLast(suffix.count).map { String(decoding: $0, as: UTF8.self) }
    }

    /// The labels with ASCII letters in lower case.
    var folded: [[UInt8]] {
        labels.map {
            $0.map { (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains($0) ? $0 | 0x20 : $0 }
        }
    }

    public static func == (left: DNSName, right: DNSName) -> Bool { left.folded == right.folded }

    public func hash(into hasher: inout Hasher) { hasher.combine(folded) }
}
