internal import FoundationEssentials
internal import MartletModel

/// The JSON of the system topics: one line of printable ASCII, with sorted keys.
enum RecordJSON {
    static func encode(_ value: some Encodable) -> ByteSlice {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        guard let data = try? encoder.encode(value) else {
            preconditionFailure("strings and integers can always be encoded")
        }
        guard data.contains(where: { $0 >= 0x7f }) else { return ByteSlice([UInt8](data)) }
        // Hashes must survive terminals and editors, which change other characters.
        guard let tree = try? JSONValue(parsing: data) else {
            preconditionFailure("the encoder writes valid JSON")
        }
        return ByteSlice(JSONWriter { _ in true }.bytes(tree))
    }

    static func decode<Value: Decodable>(_ bytes: ByteSlice) -> Value? {
        try? BoundedDecoder().decode(Value.self, from: bytes.array)
    }
}
