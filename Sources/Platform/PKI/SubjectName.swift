internal import SwiftASN1

/// Writes a certificate's subject as Java's `X500Principal` does (RFC 2253), which is how Kafka names a client.
public enum SubjectName {
    private static let keywords = [
        "2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET",
        "2.5.4.10": "O", "2.5.4.11": "OU", "0.9.2342.19200300.100.1.1": "UID",
        "0.9.2342.19200300.100.1.25": "DC",
    ]

    /// Returns nil unless the bytes are a certificate in DER.
    public static func of(certificate bytes: [UInt8]) -> String? {
        // The version is optional, and precedes the serial number, algorithm, issuer and validity (RFC 5280).
        let fields = (try? DER.parse(bytes))?.children.first?.children
        guard
            let subject = fields?.filter({ $0.identifier.tagClass == .universal }).dropFirst(4)
                .first
        else { return nil }
        var names: [String] = []
        for name in subject.children.reversed() {
            let attributes = name.children.compactMap { attribute($0.children) }
            guard attributes.count == name.children.count else { return nil }
            names.append(attributes.joined(separator: "+"))
        }
        return names.joined(separator: ",")
    }

    private static func attribute(_ parts: [ASN1Node]) -> String? {
        guard parts.count == 2, let type = try? ASN1ObjectIdentifier(derEncoded: parts[0]) else {
            return nil
        }
        let keyword = keywords[type.description]
        if let keyword, let text = parts[1].text { return "\(keyword)=\(escaped(text))" }
        let digits = parts[1].encodedBytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }
        return "\(keyword ?? type.description)=#\(digits.joined())"
    }

    private static func escaped(_ text: String) -> String {
        let scalars = Array(text.unicodeScalars)
        let first = scalars.firstIndex { $0 != " " } ?? scalars.count
        let last = scalars.lastIndex { $0 != " " } ?? 0
        var result = ""
        for (index, scalar) in scalars.enumerated() {
            if index < first || index > last || ",=+<>#;\"\\".unicodeScalars.contains(scalar) {
                result += "\\"
            }
            result += scalar == "\0" ? "\\00" : String(scalar)
        }
        return result
    }
}

extension ASN1Node {
    fileprivate var children: [ASN1Node] {
        if case .constructed(let nodes) = content { Array(nodes) } else { [] }
    }

    /// Nil unless the node is a well-formed string.
    fileprivate var text: String? {
        guard case .primitive(let bytes) = content else { return nil }
        switch identifier {
        case .utf8String, .printableString, .ia5String, .generalString:
            return String(validating: bytes, as: UTF8.self)
        case .teletexString: return String(decoding: bytes.map { UInt16($0) }, as: UTF16.self)
        case .bmpString where bytes.count.isMultiple(of: 2):
            let starts = stride(from: bytes.startIndex, to: bytes.endIndex, by: 2)
            let units: [UInt16] = starts.map { UInt16(bytes[$0]) << 8 | UInt16(bytes[$0 + 1]) }
            return String(validating: units, as: UTF16.self)
        default: return nil
        }
    }
}
