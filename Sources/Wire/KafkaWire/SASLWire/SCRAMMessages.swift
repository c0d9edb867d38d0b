internal import MartletModel

/// SCRAM's messages are attributes with a letter each, `n=alice,r=…` (RFC 5802, section 7).
enum SCRAMAttribute {
    /// The value of the attribute that must stand here.
    static func value(
        _ letter: Unicode.Scalar,
        in part: ByteSlice?
    ) throws(SASLError) -> ByteSlice {
        guard let part, part.count >= 2, part[0] == UInt8(ascii: letter),
            part[1] == UInt8(ascii: "=")
        else { throw .malformed("'\(letter)=' is missing") }
        return part[2..<part.count]
    }

    static func decoded(
        _ letter: Unicode.Scalar,
        in part: ByteSlice?
    ) throws(SASLError) -> ByteSlice {
        guard let bytes = Base64.decode(try value(letter, in: part).array) else {
            throw .malformed("'\(letter)=' is not valid base64")
        }
        return ByteSlice(bytes)
    }

    /// A name may have a comma and an equals sign only as `=2C` and `=3D`.
    static func name(_ value: ByteSlice) throws(SASLError) -> String {
        var bytes: [UInt8] = []
        var rest = value.array[...]
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "=") else {
                bytes.append(byte)
                continue
            }
            switch Array(rest.prefix(2)) {
            case Array("2C".utf8): bytes.append(UInt8(ascii: ","))
            case Array("3D".utf8): bytes.append(UInt8(ascii: "="))
            default: throw .malformed("the user name has an unescaped '='")
            }
            rest = rest.dropFirst(2)
        }
        guard !bytes.isEmpty, let name = ByteSlice(bytes).soundText else {
            throw .malformed("the user name is empty or not valid UTF-8")
        }
        return name
    }

    static func escaped(_ name: String) -> String {
        name.map { $0 == "," ? "=2C" : $0 == "=" ? "=3D" : String($0) }.joined()
    }
}

extension ByteSlice {
    static func joined(_ parts: ByteSlice..., by separator: Unicode.Scalar) -> ByteSlice {
        ByteSlice(Array(parts.map(\.array).joined(separator: [UInt8(ascii: separator)])))
    }
}
