/// Writes a `FlagValue` as JSON with sorted names, so that equal values have equal text.
struct JSONWriter {
    private(set) var bytes: [UInt8] = []

    /// The indentation level, or nil for compact text.
    private var level: Int?

    init(isIndented: Bool) { level = isIndented ? 0 : nil }

    mutating func write(_ value: FlagValue) {
        switch value {
        case .null: bytes += "null".utf8
        case .bool(let flag): bytes += String(flag).utf8
        case .integer(let number): bytes += String(number).utf8
        case .double(let number): bytes += (number.isFinite ? number.description : "null").utf8
        case .string(let text): write(string: text)
        case .array(let items):
            let isFlat = !items.contains { $0.array != nil || $0.object != nil }
            write(items, between: "[", "]", isOneLine: isFlat && items.count <= 4) { $0.write($1) }
        case .object(let fields):
            write(fields.sortedByName, between: "{", "}", isOneLine: fields.isEmpty) {
                writer,
                field in
                writer.write(string: field.key)
                writer.bytes += (writer.level == nil ? ":" : ": ").utf8
                writer.write(field.value)
            }
        }
    }

    private mutating func write<Item>(
        _ items: [Item],
        between open: Unicode.Scalar,
        _ close: Unicode.Scalar,
        isOneLine: Bool,
        _ writeItem: (inout JSONWriter, Item) -> Void
    ) {
        bytes.append(UInt8(ascii: open))
        level? += 1
        for (index, item) in items.enumerated() {
            if index > 0 { bytes += (isOneLine && level != nil ? ", " : ",").utf8 }
            if !isOneLine { breakLine() }
            writeItem(&self, item)
        }
        level? -= 1
        if !isOneLine { breakLine() }
        bytes.append(UInt8(ascii: close))
    }

    private mutating func breakLine() {
        guard let level else { return }
        bytes.append(0x0a)
        bytes += repeatElement(0x20, count: 2 * level)
    }

    private mutating func write(string: String) {
        bytes.append(0x22)
        for byte in string.utf8 {
            switch byte {
            case 0x22, 0x5c: bytes += [0x5c, byte]
            case 0x0a: bytes += "\\n".utf8
            case 0..<0x20, 0x7f:
                bytes += ("\\u00" + (byte < 16 ? "0" : "") + String(byte, radix: 16)).utf8
            default: bytes.append(byte)
            }
        }
        bytes.append(0x22)
    }
}

extension FlagValue: CustomStringConvertible {
    /// The value as compact JSON.
    public var description: String { String(decoding: json(), as: UTF8.self) }

    package func json(isIndented: Bool = false) -> [UInt8] {
        var writer = JSONWriter(isIndented: isIndented)
        writer.write(self)
        return writer.bytes
    }
}

extension Dictionary where Key == String {
    package var sortedByName: [(key: String, value: Value)] {
        sorted { $0.key.utf8.lexicographicallyPrecedes($1.key.utf8) }
    }
}
