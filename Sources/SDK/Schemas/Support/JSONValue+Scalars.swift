internal import MartletModel

/// The JSON representations of the scalar types that Avro and Protobuf have in common.
extension JSONValue {
    /// The longest unscaled decimal that is converted; the conversion takes quadratic time.
    private static let maxDecimalBytes = 128

    private static let secondsPerDay: Int64 = 86_400

    /// Uses the strings of Protobuf's JSON mapping for the values that JSON lacks.
    init(float: some BinaryFloatingPoint & CustomStringConvertible) {
        if float.isFinite {
            self = .number(float.description)
        } else {
            self = .string(float.isNaN ? "NaN" : float < 0 ? "-Infinity" : "Infinity")
        }
    }

    init(text bytes: ByteSlice) { self = .string(bytes.text) }

    init(base64 bytes: ByteSlice) { self.init(text: Base64.encode(bytes)) }

    /// Converts a big-endian two's complement integer, divided by ten to the power of `scale`.
    init?(decimal unscaled: [UInt8], scale: Int32) {
        guard unscaled.count <= Self.maxDecimalBytes else { return nil }
        let isNegative = (unscaled.first ?? 0) >= 0x80
        // Little-endian limbs in base one billion.
        var limbs: [UInt64] = [0]
        func multiply(by factor: UInt64, adding addend: UInt64) {
            var carry = addend
            for index in limbs.indices {
                (carry, limbs[index]) = (limbs[index] * factor + carry)
                    .quotientAndRemainder(dividingBy: 1_000_000_000)
            }
            if carry > 0 { limbs.append(carry) }
        }
        for byte in unscaled { multiply(by: 256, adding: UInt64(isNegative ? ~byte : byte)) }
        if isNegative { multiply(by: 1, adding: 1) }
        var digits = String(limbs.removeLast())
        for limb in limbs.reversed() { digits += String(limb).zeroPadded(9) }
        if (1...100).contains(scale) {
            digits = digits.zeroPadded(Int(scale) + 1)
            digits.insert(".", at: digits.index(digits.endIndex, offsetBy: -Int(scale)))
        } else if scale != 0 {
            digits += "e\(-Int(scale))"
        }
        self = .number(isNegative ? "-" + digits : digits)
    }

    /// Formats days since 1970 in the proleptic Gregorian calendar, for the years 1 to 9999.
    static func date(days: Int64) -> String? {
        guard (-719_162...2_932_896).contains(days) else { return nil }
        // Counting from March in eras of 400 years puts the leap day at the end of each year.
        let (era, dayOfEra) = (days + 719_468).quotientAndRemainder(dividingBy: 146_097)
        let yearOfEra = (dayOfEra - dayOfEra / 1_460 + dayOfEra / 36_524 - dayOfEra / 146_096) / 365
        let dayOfYear = dayOfEra - (365 * yearOfEra + yearOfEra / 4 - yearOfEra / 100)
        let monthFromMarch = (5 * dayOfYear + 2) / 153
        let day = dayOfYear - (153 * monthFromMarch + 2) / 5 + 1
        let month = (monthFromMarch + 2) % 12 + 1
        let year = era * 400 + yearOfEra + (month <= 2 ? 1 : 0)
        return [(year, 4), (month, 2), (day, 2)].map { String($0).zeroPadded($1) }
            .joined(separator: "-")
    }

    /// Formats seconds since midnight as `HH:MM:SS`.
    static func time(seconds: Int64) -> String? {
        guard (0..<secondsPerDay).contains(seconds) else { return nil }
        return [seconds / 3_600, seconds / 60 % 60, seconds % 60].map { String($0).zeroPadded(2) }
            .joined(separator: ":")
    }

    /// Formats seconds since 1970 as in RFC 3339, without a fraction or a time zone.
    static func dateTime(seconds: Int64) -> String? {
        let (days, rest) = seconds.flooredDivision(by: secondsPerDay)
        guard let date = date(days: days), let time = time(seconds: rest) else { return nil }
        return "\(date)T\(time)"
    }
}

extension Int64 {
    /// Divides by a positive number such that the remainder is never negative.
    func flooredDivision(by divisor: Int64) -> (quotient: Int64, remainder: Int64) {
        let (quotient, remainder) = quotientAndRemainder(dividingBy: divisor)
        return remainder < 0 ? (quotient - 1, remainder + divisor) : (quotient, remainder)
    }

    init(zigZag bits: UInt64) { self = Int64(bits >> 1) ^ -Int64(bits & 1) }
}
