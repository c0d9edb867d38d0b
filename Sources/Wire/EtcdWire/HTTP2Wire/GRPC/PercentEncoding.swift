internal import MartletModel

/// How `grpc-message` carries any text: visible ASCII but `%` as it is, other bytes as `%XX`.
public enum PercentEncoding {
    private static let digits = Array("0123456789ABCDEF".utf8)

    static func encode(_ text: String) -> ByteSlice {
        var encoded: [UInt8] = []
        encoded.reserveCapacity(text.utf8.count)
        for byte in text.utf8 {
            if byte >= 0x20, byte <= 0x7e, byte != UInt8(ascii: "%") {
                encoded.append(byte)
            } else {
                encoded.append(UInt8(ascii: "%"))
                encoded.append(digits[Int(byte >> 4)])
                encoded.append(digits[Int(byte & 0xf)])
            }
        }
        keepEnds(&encoded)
        return ByteSlice(encoded)
    }

    /// A value must not begin or end with white space (RFC 9113, section 8.2.1).
    private static func keepEnds(_ encoded: inout [UInt8]) {
        let space = Array("%20".utf8)
        if encoded.last == 0x20 { encoded.replaceSubrange((encoded.count - 1)..., with: space) }
        if encoded.first == 0x20 { encoded.replaceSubrange(..<1, with: space) }
    }

    /// Decodes a component of a URL's query.
    public static func decode(component: Substring) -> String {
        Array(component.utf8).withUnsafeBytes { decode($0) }
    }

    /// What is not a valid escape stays as it is, and text that is not UTF-8 is repaired.
    static func decode(_ bytes: UnsafeRawBufferPointer) -> String {
        guard bytes.contains(UInt8(ascii: "%")) else {
            return String(decoding: bytes, as: UTF8.self)
        }
        var decoded: [UInt8] = []
        decoded.reserveCapacity(bytes.count)
        var position = 0
        while position < bytes.count {
            if bytes[position] == UInt8(ascii: "%"), position + 2 < bytes.count,
                let high = value(of: bytes[position + 1]), let low = value(of: bytes[position + 2])
            {
                decoded.append(high << 4 | low)
                position += 3
            } else {
                decoded.append(bytes[position])
                position += 1
            }
        }
        return String(decoding: decoded, as: UTF8.self)
    }

    private static func value(of digit: UInt8) -> UInt8? {
        switch digit {
        case UInt8(ascii: "0")...UInt8(ascii: "9"): digit - UInt8(ascii: "0")
        case UInt8(ascii: "A")...UInt8(ascii: "F"): digit - UInt8(ascii: "A") + 10
        case UInt8(ascii: "a")...UInt8(ascii: "f"): digit - UInt8(ascii: "a") + 10
        default: nil
        }
    }
}
