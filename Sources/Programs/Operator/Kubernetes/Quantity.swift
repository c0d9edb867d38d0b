/// Reads Kubernetes quantities that are whole numbers.
public enum Quantity {
    private static let factors: [Substring: UInt64] = [
        "": 1, "k": 1_000, "K": 1_000, "M": 1_000_000, "G": 1_000_000_000,
        "T": 1_000_000_000_000, "P": 1_000_000_000_000_000,
        "Ki": 1 << 10, "Mi": 1 << 20, "Gi": 1 << 30, "Ti": 1 << 40, "Pi": 1 << 50,
    ]

    /// Parses `500`, `10Gi`, `1.5G`, or `10GiB` as the CLI writes it; nil if it is invalid or too large.
    public static func parse(_ text: String) -> UInt64? {
        guard let match = text.wholeMatch(of: /([0-9]+)(?:\.([0-9]{1,9}))? ?([kKMGTP]i?)?B?/),
            let factor = factors[match.3 ?? ""],
            let digits = UInt64(match.1 + (match.2 ?? ""))
        else { return nil }
        let scale = (match.2 ?? "").reduce(UInt128(1)) { scale, _ in scale * 10 }
        let (value, rest) = (UInt128(digits) * UInt128(factor))
            .quotientAndRemainder(dividingBy: scale)
        return rest == 0 ? UInt64(exactly: value) : nil
    }
}
