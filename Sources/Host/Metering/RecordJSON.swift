internal import FoundationEssentials
internal import MartletBytes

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
        var bytes: [UInt8] = []
        for unit in String(decoding: data, as: UTF8.self).utf16 {
            if unit < 0x7f {
                bytes.append(UInt8(unit))
            } else {
                bytes += "\\u\(String(0x10000 + Int(unit), radix: 16).dropFirst())".utf8
            }
        }
        return ByteSlice(bytes)
    }

    static func decode<Value: Decodable>(_ bytes: ByteSlice) -> Value? {
        try? JSONDecoder().decode(Value.self, from: Data(bytes.array))
    }
}
