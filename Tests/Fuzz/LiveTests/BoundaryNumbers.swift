/// Replaces each number in a text with numbers at the limits of integer and floating-point types.
struct BoundaryNumbers {
    private static let always = [
        "0", "-1", "2147483647", "9223372036854775807", "-9223372036854775808",
        "18446744073709551615", "1e308",
    ]

    private static let others: [String] = {
        let zeros = String(repeating: "0", count: 130)
        let powers = [15, 16, 31, 32, 53, 60, 62, 63, 64].map { Int128(1) << $0 }
        let integers = powers.flatMap { (power: Int128) in [power - 1, power, -power, ~power] }
        return integers.map { String($0) } + [
            "-0", "0.5", "1e19", "1e309", "-1e308", "5e-324", "1e9223372036854775807", "NaN",
            "9223372036", "9223372036854", "9223372036854775", "100000000000000000000",
            "1\(zeros)", "0.\(zeros)1e148",
        ]
    }()

    var seed: UInt64

    /// Returns one text for each number and replacement.
    ///
    /// Digits that follow a letter belong to a name.
    ///
    /// Unless the tests have their full size, the seed picks two of the `others` for each number.
    mutating func variants(of text: ArraySlice<UInt8>) -> [ArraySlice<UInt8>] {
        let digits = UInt8(ascii: "0")...UInt8(ascii: "9")
        var variants: [ArraySlice<UInt8>] = []
        for number in text.split(whereSeparator: { !digits.contains($0) }) {
            let (before, after) = (text[..<number.startIndex], text[number.endIndex...])
            guard before.last.map({ Character(Unicode.Scalar($0)).isLetter }) != true else {
                continue
            }
            for value in Self.always + (TestSize.isFull ? Self.others : [pick(), pick()]) {
                variants.append(ArraySlice([before, ArraySlice(value.utf8), after].joined()))
            }
        }
        return variants
    }

    private mutating func pick() -> String {
        seed = seed &* 6_364_136_223_846_793_005 &+ 1
        return Self.others[Int(seed >> 33) % Self.others.count]
    }
}
