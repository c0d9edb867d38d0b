/// CBOR's deterministic encoding (RFC 8949, section 4.2.1), with whole numbers as integers.
enum CBOR {
    static func encode(_ value: FlagValue) -> [UInt8] {
        var bytes: [UInt8] = []
        append(value, to: &bytes)
        return bytes
    }

    private static func append(_ value: FlagValue, to bytes: inout [UInt8]) {
        switch value {
        case .null: bytes.append(0xf6)
        case .bool(let flag): bytes.append(flag ? 0xf5 : 0xf4)
        case .integer(let number): bytes += integer(number)
        case .double(let number):
            bytes +=
                Int64(exactly: number).map(integer) ?? UInt64(exactly: number).map { head(0, $0) }
                ?? float(number)
        case .string(let text):
            bytes += head(3, UInt64(text.utf8.count))
            bytes += text.utf8
        case .array(let items):
            bytes += head(4, UInt64(items.count))
            for item in items { append(item, to: &bytes) }
        case .object(let fields):
            bytes += head(5, UInt64(fields.count))
            let entries = fields.map { (name: encode(.string($0.key)), value: $0.value) }
            for entry in entries.sorted(by: { $0.name.lexicographicallyPrecedes($1.name) }) {
                bytes += entry.name
                append(entry.value, to: &bytes)
            }
        }
    }

    private static func integer(_ number: Int64) -> [UInt8] {
        number < 0 ? head(1, UInt64(~number)) : head(0, UInt64(number))
    }

    private static func head(_ majorType: UInt8, _ argument: UInt64) -> [UInt8] {
        let type = majorType << 5
        return switch argument {
        case 0..<24: [type | UInt8(argument)]
        case 24...0xff: item(type | 24, UInt8(argument))
        case 0x100...0xffff: item(type | 25, UInt16(argument))
        case 0x1_0000...0xffff_ffff: item(type | 26, UInt32(argument))
        default: item(type | 27, argument)
        }
    }

    /// The shortest of the three widths that loses nothing.
    private static func float(_ number: Double) -> [UInt8] {
        if let bits = halfPrecisionBits(of: number) { return item(0xf9, bits) }
        return Float(exactly: number).map { item(0xfa, $0.bitPattern) }
            ?? item(0xfb, number.bitPattern)
    }

    /// `Float16` does not exist on every platform of the SDK.
    private static func halfPrecisionBits(of number: Double) -> UInt16? {
        guard !number.isNaN else { return 0x7e00 }
        let sign: UInt16 = number < 0 ? 0x8000 : 0
        guard number.isFinite else { return sign | 0x7c00 }
        guard number.exponent >= -14 else {
            return UInt16(exactly: abs(number) * 0x1p24).map { sign | $0 }
        }
        guard number.exponent <= 15, number.significandBitPattern.trailingZeroBitCount >= 42 else {
            return nil
        }
        return sign | UInt16(number.exponent + 15) << 10
            | UInt16(number.significandBitPattern >> 42)
    }

    private static func item<Word: FixedWidthInteger>(_ first: UInt8, _ word: Word) -> [UInt8] {
        [first]
            + stride(from: Word.bitWidth - 8, through: 0, by: -8).map {
                UInt8(truncatingIfNeeded: word >> $0)
            }
    }
}
