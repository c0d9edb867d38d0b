/// A distinguished name such as `CN=bob,O=Acme`, by which Kafka names a TLS client.
///
/// The syntax is that of RFC 4514, with the quotes, semicolons and spaces that RFC 2253 also allows,
/// or OpenSSL's `/O=Acme/CN=bob`, whose first slash is optional.
struct CertificateSubject: Sendable {
    private typealias Text = ArraySlice<UInt8>

    private static let commonNameTypes = ["cn", "2.5.4.3", "oid.2.5.4.3"]

    /// Text without any of these is an ordinary name that contains `=`, such as a base64 token subject.
    private static let knownTypes =
        commonNameTypes + ["c", "dc", "emailaddress", "l", "o", "ou", "st", "street", "uid"]
    private static let typesAfterSlash =
        knownTypes + ["description", "gn", "postalcode", "serialnumber", "sn", "title"]
    private static let space = UInt8(ascii: " ")

    /// The name under which a certificate with this subject logs in; nil if it is missing or malformed.
    ///
    /// That is the certificate's first common name, which RFC 4514 lists last and OpenSSL first.
    private(set) var commonName: ExactName?
    private(set) var attributeCount = 0

    /// Nil if the text is not a distinguished name.
    init?(_ text: String) {
        guard text.utf8.contains(UInt8(ascii: "=")) else { return nil }
        var rest = Text(text.utf8)
        var isKnown = false
        while !rest.isEmpty {
            let followsSlash = rest.first == UInt8(ascii: "/")
            if followsSlash { rest.removeFirst() }
            let written = rest.prefix { $0 != UInt8(ascii: "=") }
            let type = String(decoding: written.filter { $0 != Self.space }, as: UTF8.self)
                .lowercased()
            rest = rest.dropFirst(written.count + 1)
            let value = Self.takeValue(from: &rest)
            if Self.commonNameTypes.contains(type), !followsSlash || commonName == nil {
                commonName = value.map(ExactName.init)
            }
            if Self.knownTypes.contains(type) { isKnown = true }
            attributeCount += 1
        }
        guard isKnown else { return nil }
    }

    /// Consumes a value and its separator; nil if the value is malformed, or BER in hexadecimal digits.
    private static func takeValue(from rest: inout Text) -> String? {
        rest = rest.drop { $0 == space }
        let isBinary = rest.first == UInt8(ascii: "#")
        var value: [UInt8] = []
        var (trimmedCount, isQuoted) = (0, false)
        while isQuoted || !startsAttribute(rest), let byte = rest.popFirst(),
            isQuoted || !",;+".utf8.contains(byte)
        {
            if byte == UInt8(ascii: "\"") {
                isQuoted.toggle()
            } else if byte == UInt8(ascii: "\\") {
                guard let escaped = takeEscaped(from: &rest) else { return nil }
                value.append(escaped)
            } else {
                value.append(byte)
            }
            if byte != space { trimmedCount = value.count }
        }
        guard !isBinary, !isQuoted else { return nil }
        return String(validating: value.prefix(trimmedCount), as: UTF8.self)
    }

    /// Any other slash is a part of the value, as in `CN=acme/bob`.
    private static func startsAttribute(_ text: Text) -> Bool {
        guard text.first == UInt8(ascii: "/"),
            let end = text.prefix(16).firstIndex(of: UInt8(ascii: "="))
        else { return false }
        let type = String(decoding: text[..<end].dropFirst(), as: UTF8.self)
        return typesAfterSlash.contains(type.lowercased())
    }

    private static func takeEscaped(from rest: inout Text) -> UInt8? {
        let digits = rest.prefix(2).compactMap { Character(Unicode.Scalar($0)).hexDigitValue }
        guard digits.count == 2 else { return rest.popFirst() }
        rest = rest.dropFirst(2)
        return UInt8(digits[0] << 4 | digits[1])
    }
}
