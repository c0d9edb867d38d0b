internal import FoundationEssentials

/// The text between a `-----BEGIN` line and its `-----END` line (RFC 7468).
///
/// BoringSSL decodes certificates and keys. This type finds the blocks, because BoringSSL skips one that is
/// indented or follows a byte order mark, and does not say what a file holds instead.
struct PEMBlock: Equatable {
    let label: String

    /// The base64 text and any headers, without white space.
    private let body: [UInt8]

    /// A block that has no matching `-----END` line.
    struct Truncated: Error {
        let label: String
    }

    private static let dashes = Array("-----".utf8)
    private static let begin = Array("-----BEGIN ".utf8)
    private static let newline = UInt8(ascii: "\n")
    private static let lineLength = 64

    /// Returns the blocks in order.
    ///
    /// Other text, including blocks that are commented out, is skipped.
    static func all(in bytes: [UInt8]) throws(Truncated) -> [PEMBlock] {
        var rest = normalized(bytes)[...]
        var blocks: [PEMBlock] = []
        while !rest.isEmpty {
            rest = rest.drop { isSpace($0) || $0 == UInt8(ascii: "\"") || $0 == UInt8(ascii: "'") }
            if rest.starts(with: begin) {
                rest = rest.dropFirst(begin.count)
                blocks.append(try read(from: &rest))
            } else {
                rest = rest.drop { $0 != newline }
            }
        }
        return blocks
    }

    var isCertificate: Bool { label == "CERTIFICATE" || label == "X509 CERTIFICATE" }
    var isPrivateKey: Bool { label.hasSuffix("PRIVATE KEY") }

    var isEncrypted: Bool {
        label.hasPrefix("ENCRYPTED") || body.starts(with: "Proc-Type:4,ENCRYPTED".utf8)
    }

    /// Nil if the body is not base64.
    var der: [UInt8]? { Data(base64Encoded: Data(body)).map { [UInt8]($0) } }

    /// The block in the strict form that BoringSSL reads.
    var canonical: [UInt8] {
        var text = Array("-----BEGIN \(label)-----\n".utf8)
        for start in stride(from: 0, to: body.count, by: Self.lineLength) {
            text += body[start...].prefix(Self.lineLength)
            text.append(Self.newline)
        }
        return text + "-----END \(label)-----\n".utf8
    }

    private static func read(from rest: inout ArraySlice<UInt8>) throws(Truncated) -> PEMBlock {
        let name = rest.prefix { $0 != UInt8(ascii: "-") && $0 >= UInt8(ascii: " ") }
        let label = String(decoding: name.prefix(lineLength), as: UTF8.self)
        rest = rest[name.endIndex...]
        guard rest.starts(with: dashes) else { throw Truncated(label: label) }
        rest = rest.dropFirst(dashes.count)
        let footer = Array("-----END \(label)-----".utf8)
        guard let end = rest.firstRange(of: dashes)?.lowerBound, rest[end...].starts(with: footer)
        else { throw Truncated(label: label) }
        let body = rest[..<end].filter { !isSpace($0) }
        rest = rest[end...].dropFirst(footer.count)
        return PEMBlock(label: label, body: Array(body))
    }

    /// Reduces the file to ASCII with `\n` line endings, including the escaped ones of a JSON string.
    ///
    /// PEM is ASCII, so dropping all other bytes removes byte order marks and decodes UTF-16, even in a
    /// bundle that was concatenated from files in different encodings.
    private static func normalized(_ bytes: [UInt8]) -> [UInt8] {
        var text: [UInt8] = []
        text.reserveCapacity(bytes.count)
        for byte in bytes where byte != 0 && byte < 0x80 {
            let isLetter = byte == UInt8(ascii: "n") || byte == UInt8(ascii: "r")
            if isLetter, text.last == UInt8(ascii: "\\") {
                text[text.count - 1] = newline
            } else {
                text.append(byte == UInt8(ascii: "\r") ? newline : byte)
            }
        }
        return text
    }

    private static func isSpace(_ byte: UInt8) -> Bool { byte <= UInt8(ascii: " ") }
}
