internal import MartletModel

// The core schema of YAML 1.2 (section 10.3.2), in which `on` and `off` are text and `010` is ten.
extension YAMLNode {
    public var boolean: Bool? {
        switch plainText {
        case "true", "True", "TRUE": true
        case "false", "False", "FALSE": false
        default: nil
        }
    }

    /// A number as a JSON literal, which is the scalar's own text if that is one.
    ///
    /// Nil for a number that is not finite, and for an octal or hexadecimal one beyond 63 bits.
    public var number: String? {
        guard let text = plainText else { return nil }
        for (prefix, radix) in [("0x", 16), ("0o", 8)] where text.utf8.starts(with: prefix.utf8) {
            let digits = text.dropFirst(2)
            return digits.allSatisfy(\.isHexDigit) ? Int64(digits, radix: radix)?.description : nil
        }
        // With only these characters, Swift and YAML have the same grammar.
        guard text.utf8.allSatisfy({ "0123456789+-.eE".utf8.contains($0) }),
            JSONValue.number(text).double?.isFinite == true
        else { return nil }
        let unsigned = text.drop { $0 == "+" || $0 == "-" }
        let mantissa = unsigned.prefix { $0 != "e" && $0 != "E" }
        var digits = String(mantissa.drop { $0 == "0" })
        if digits.first?.isNumber != true { digits = "0" + digits }
        if digits.last == "." { digits += "0" }
        return "\(text.first == "-" ? "-" : "")\(digits)\(unsigned[mantissa.endIndex...])"
    }

    /// A whole number in any notation, such as `0x10` or `1e3`.
    public var integer: Int? { number.flatMap { JSONValue.number($0).exactly(Int.self) } }

    private var plainText: String? {
        if isPlain, case .scalar(let text) = content { text } else { nil }
    }
}
