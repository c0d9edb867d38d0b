internal import MartletCryptography
public import MartletModel

/// The fields that tie an audit record into the hash chain.
///
///     {"sequence":7,…,"previous":"<hash of record 6>","hash":"<64 hexadecimal digits>"}
///
/// The hash is the SHA-256 of the record's bytes before `,"hash":`. The fields have fixed positions, so
/// no JSON parser or canonical form is needed to check a record.
public struct AuditLink: Sendable, Equatable {
    /// The `previous` of a record that was appended to an empty log.
    public static let noHash = String(repeating: "0", count: hashDigits)

    private static let hashDigits = 64
    private static let sequencePrefix: ByteSlice = #"{"sequence":"#
    private static let previousPrefix: ByteSlice = #","previous":""#
    private static let hashPrefix: ByteSlice = #","hash":""#
    private static let suffix: ByteSlice = #""}"#

    /// The record's offset in the topic.
    public let sequence: Int64
    public let previous: String
    public let hash: String

    /// The bytes that `hash` covers.
    private let content: ByteSlice

    /// Returns nil unless the record has this layout; the hash is not checked.
    public init?(_ record: ByteSlice) {
        let hashStart = record.count - Self.suffix.count - Self.hashDigits
        let contentEnd = hashStart - Self.hashPrefix.count
        let previousStart = contentEnd - 1 - Self.hashDigits
        let fieldsEnd = previousStart - Self.previousPrefix.count
        let digitsStart = Self.sequencePrefix.count
        guard fieldsEnd > digitsStart, record[0..<digitsStart] == Self.sequencePrefix,
            record[fieldsEnd..<previousStart] == Self.previousPrefix,
            record[contentEnd..<hashStart] == Self.hashPrefix,
            record[record.count - Self.suffix.count..<record.count] == Self.suffix,
            let comma = (digitsStart..<fieldsEnd).first(where: { record[$0] == UInt8(ascii: ",") }),
            let sequence = Int64(record[digitsStart..<comma].text),
            (0..<Int64.max).contains(sequence)
        else { return nil }
        self.sequence = sequence
        previous = record[previousStart..<previousStart + Self.hashDigits].text
        hash = record[hashStart..<hashStart + Self.hashDigits].text
        content = record[0..<contentEnd]
    }

    /// Whether the record's bytes have the hash that it states.
    public var isIntact: Bool { Self.hash(of: content) == hash }

    /// Adds the chain's fields to a JSON object that has at least one field.
    static func chain(
        _ object: ByteSlice,
        as sequence: Int64,
        after previous: String
    ) -> (record: ByteSlice, hash: String) {
        var writer = ByteWriter()
        writer.slice(sequencePrefix)
        writer.slice(ByteSlice("\(sequence),"))
        writer.slice(object[1..<object.count - 1])
        writer.slice(previousPrefix)
        writer.slice(ByteSlice("\(previous)\""))
        let hash = hash(of: writer.slice)
        writer.slice(hashPrefix)
        writer.slice(ByteSlice(hash))
        writer.slice(suffix)
        return (writer.slice, hash)
    }

    private static func hash(of content: ByteSlice) -> String {
        let digits = Array("0123456789abcdef".utf8)
        var text: [UInt8] = []
        for byte in SHA256.of(content).array {
            text += [digits[Int(byte >> 4)], digits[Int(byte & 15)]]
        }
        return String(decoding: text, as: UTF8.self)
    }
}
