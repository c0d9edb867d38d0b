/// A valid number literal of any length, as its significant digits times a power of ten.
struct JSONNumber {
    /// The digits of the largest 128-bit integer.
    static let digitsMax = 39

    /// Exponents are clamped to this, which is more than the digits of any text can compensate.
    private static let exponentMax = Int.max / 16

    private let sign: String

    /// ASCII digits without leading or trailing zeros; empty for zero.
    private var digits: ArraySlice<UInt8>
    private var exponent = 0

    init(_ literal: String) {
        let (bytes, zero, minus) = (Array(literal.utf8), UInt8(ascii: "0"), UInt8(ascii: "-"))
        let end = bytes.firstIndex { $0 | 0x20 == UInt8(ascii: "e") } ?? bytes.count
        sign = bytes.first == minus ? "-" : ""
        digits = bytes[..<end].filter { $0 >= zero }.drop { $0 == zero }
        guard !digits.isEmpty else { return }
        for byte in bytes[end...].dropFirst() where byte >= zero {
            exponent = min(exponent * 10 + Int(byte - zero), Self.exponentMax)
        }
        if bytes[end...].contains(minus) { exponent.negate() }
        if let point = bytes.firstIndex(of: UInt8(ascii: ".")) { exponent -= end - point - 1 }
        while digits.last == zero {
            digits.removeLast()
            exponent += 1
        }
    }

    /// The number in plain digits; nil if it has a fraction or is too long for any integer type.
    var integerText: String? {
        guard !digits.isEmpty else { return "0" }
        guard exponent >= 0, digits.count + exponent <= Self.digitsMax else { return nil }
        return sign + String(decoding: digits, as: UTF8.self)
            + String(repeating: "0", count: exponent)
    }

    /// A short literal, without the digits and exponents that no numeric type can tell apart.
    var shortText: String {
        if let integerText { return integerText }
        let kept = digits.prefix(Self.digitsMax - 1)
        let power = max(-999, min(exponent + digits.count - kept.count, 999))
        return "\(sign)\(String(decoding: kept, as: UTF8.self))e\(power)"
    }
}
