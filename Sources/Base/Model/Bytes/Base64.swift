#if canImport(FoundationEssentials)
internal import FoundationEssentials
#else
internal import Foundation
#endif

/// Base64 (RFC 4648) for byte slices, computed by FoundationEssentials.
public enum Base64 {
    private static let padding = UInt8(ascii: "=")

    /// Decodes either the standard or the URL-safe alphabet, with or without padding.
    ///
    /// Protobuf's JSON mapping requires all four forms. Returns nil if `text` is not base64.
    public static func decode(_ text: [UInt8]) -> [UInt8]? {
        let digitCount = text.firstIndex(of: padding) ?? text.count
        let suffix = [UInt8](repeating: padding, count: -digitCount & 3)
        guard suffix.count < 3, digitCount == text.count || text[digitCount...] == suffix[...]
        else { return nil }
        let digits = text[..<digitCount].map { digit in
            switch digit {
            case UInt8(ascii: "-"): UInt8(ascii: "+")
            case UInt8(ascii: "_"): UInt8(ascii: "/")
            default: digit
            }
        }
        return Data(base64Encoded: Data(digits + suffix)).map { [UInt8]($0) }
    }

    /// Encodes with the standard alphabet and padding.
    public static func encode(_ slice: ByteSlice) -> ByteSlice {
        var text: [UInt8] = []
        encode(slice, into: &text)
        return ByteSlice(text)
    }

    /// Appends the encoding of `slice` to `text`.
    public static func encode(_ slice: ByteSlice, into text: inout [UInt8]) {
        text.append(contentsOf: slice.withUnsafeBytes { Data($0) }.base64EncodedData())
    }
}
