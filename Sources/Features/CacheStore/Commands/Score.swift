internal import MartletFormats
internal import MartletModel

extension Double {
    /// Parses a decimal number or an infinity; a number that overflows or underflows is invalid.
    init?(score bytes: ByteSlice) {
        if let integer = bytes.integer {
            self = Double(integer)
            return
        }
        guard bytes.count <= 1_024, case let text = bytes.text,
            !text.utf8.contains(where: { $0 | 0x20 == UInt8(ascii: "x") || $0 == 0 }),
            let number = Double(text), !number.isNaN
        else { return nil }
        if number.isZero || number.isInfinite {
            let mantissa = text.utf8.prefix { $0 | 0x20 != UInt8(ascii: "e") }
            guard !mantissa.contains(where: "123456789".utf8.contains) else { return nil }
        }
        self = number
    }

    /// The shortest digits that parse to the same number, with an exponent where Valkey has one.
    var scoreText: String {
        if magnitude <= 0x1p62, let integer = Int64(exactly: self) { return String(integer) }
        guard isFinite else { return description }
        let parts = magnitude.description.split(separator: "e")
        let fractionCount = parts[0].drop { $0 != "." }.dropFirst().count
        var digits = parts[0].filter { $0 != "." }.drop { $0 == "0" }
        // The number is `digits` times ten to the power of `scale`.
        var scale = (parts.count > 1 ? Int(parts[1]) ?? 0 : 0) - fractionCount
        while digits.last == "0" { (digits, scale) = (digits.dropLast(), scale + 1) }
        let (sign, exponent) = (self < 0 ? "-" : "", scale + digits.count - 1)
        if (0...7).contains(scale) {
            return "\(sign)\(digits)\(String(repeating: "0", count: scale))"
        }
        if scale < 0, scale > -7 || abs(exponent) < 4 {
            let padded = "\(String(repeating: "0", count: max(0, -exponent)))\(digits)"
            return "\(sign)\(padded.dropLast(-scale)).\(padded.suffix(-scale))"
        }
        let fraction = digits.count > 1 ? ".\(digits.dropFirst())" : ""
        return "\(sign)\(digits.prefix(1))\(fraction)e\(exponent < 0 ? "" : "+")\(exponent)"
    }

    /// The number rounded to at most 17 decimals, as `printf` writes it.
    func text(decimals: Int) -> String {
        guard magnitude < 0x1p52 else {
            let zeros = String(repeating: "0", count: decimals)
            return Int128(exactly: self).map { "\($0).\(zeros)" } ?? scoreText
        }
        var scaled: UInt128 = 0
        if magnitude > 0x1p-70 {
            let exact = (0..<decimals).reduce(UInt128(significandBitPattern | 1 << 52)) {
                product,
                _ in
                10 * product
            }
            let shift = 52 - exponent
            let (half, isOdd): (UInt128, UInt128) = (1 << (shift - 1), exact >> shift & 1)
            scaled = (exact + half - 1 + isOdd) >> shift
        }
        let digits = String(scaled)
        let padded = String(repeating: "0", count: max(0, decimals + 1 - digits.count)) + digits
        return "\(self < 0 ? "-" : "")\(padded.dropLast(decimals)).\(padded.suffix(decimals))"
    }
}

extension RESPWriter {
    mutating func score(_ score: Double?) {
        if let score { double(score.scoreText) } else { null() }
    }

    /// Writes an array of members; each is paired with its score in RESP3, unless `isPaired` decides.
    mutating func members(_ members: [SortedSet.Member], withScores: Bool, isPaired: Bool? = nil) {
        let isPaired = withScores && isPaired ?? (version == .three)
        array(withScores && !isPaired ? 2 * members.count : members.count)
        for member in members {
            if isPaired { array(2) }
            bulk(member.name)
            if withScores { score(member.score) }
        }
    }
}
