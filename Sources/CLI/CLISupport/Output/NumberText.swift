package enum NumberText {
    /// For example `512 B` or `1.5 GiB`, and a dash if the size is unknown.
    package static func size(_ bytes: (some BinaryInteger)?) -> String {
        guard let bytes else { return "-" }
        for (shift, unit) in [(40, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB")]
        where bytes >> shift > 0 {
            return "\(decimal(Double(bytes) / Double(1 << shift), 1)) \(unit)"
        }
        return "\(bytes) B"
    }

    /// Formats a number with a fixed count of decimal places.
    package static func decimal(_ number: Double, _ places: Int) -> String {
        var scale: Double = 1
        for _ in 0..<places { scale *= 10 }
        let scaled = Int64((abs(number) * scale).rounded())
        let (whole, rest) = scaled.quotientAndRemainder(dividingBy: Int64(scale))
        let sign = number < 0 && scaled > 0 ? "-" : ""
        guard places > 0 else { return "\(sign)\(whole)" }
        let digits = "\(rest)"
        return "\(sign)\(whole)." + String(repeating: "0", count: places - digits.count) + digits
    }
}
