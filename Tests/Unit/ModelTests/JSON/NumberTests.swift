import FoundationEssentials
import MartletCheckers
import MartletModel
import Testing

/// Numbers at the limits of each type, in seeded random notations.
struct NumberTests {
    private let boundaries: [Int128] = {
        let powers: [Int128] = [0, 7, 8, 31, 32, 53, 63, 64, 126].map { (bits: Int) in 1 << bits }
        let near = (powers + [100_000_000_000_000_000]).flatMap { (power: Int128) in
            power - 1...power + 1
        }
        return near + near.map { -$0 }
    }()

    private func decode<Value: Decodable>(_ type: Value.Type, _ text: String) -> Value? {
        try? BoundedDecoder().decode(type, from: text.utf8)
    }

    private func screened<Value: Decodable>(_ type: Value.Type, _ text: String) -> Value? {
        try? JSONDecoder().decodeScreened([Value].self, from: Array("[0,\(text),0]".utf8))[1]
    }

    @Test(arguments: 1...5 as ClosedRange<UInt64>)
    func integersAreExactOrRejected(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        func check<Integer: FixedWidthInteger & Decodable>(_ type: Integer.Type, _ number: Int128) {
            let (text, tenth) = (random.spell(number), random.spell(number, scale: -1))
            let expected = [
                Integer(exactly: number), number % 10 == 0 ? Integer(exactly: number / 10) : nil,
            ]
            #expect([decode(type, text), decode(type, tenth)] == expected, "\(text) \(tenth)")
        }
        for number in boundaries {
            check(Int8.self, number)
            check(UInt32.self, number)
            check(Int64.self, number)
            check(UInt64.self, number)
        }
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func noExponentTraps(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        for number in boundaries {
            for scale in [0, -1, 110, 127, 128, 166, 255, 308, -128, -129, -255, -324, 1 << 62] {
                let text = random.spell(number, scale: scale)
                let nearest = Double("\(number)e\(scale)").flatMap { $0.isFinite ? $0 : nil }
                #expect(decode(Double.self, text) == nearest, "\(text)")
                if nearest != 0 { #expect(screened(Double.self, text) == nearest, "\(text)") }
                _ = (decode(Int.self, text), screened(Decimal.self, text))
                _ = (
                    screened(Int64.self, text), screened(UInt64.self, text),
                    screened(Int128.self, text)
                )
            }
        }
    }

    @Test func longLiteralsKeepTheirValue() {
        let (zeros, nines) = (
            String(repeating: "0", count: 130), String(repeating: "9", count: 5_000)
        )
        let table: [(String, Int64?)] = [
            ("0.\(zeros)1e148", 100_000_000_000_000_000), ("0e\(nines)", 0), ("1e\(nines)", nil),
            (nines, nil), ("-9223372036854775808.\(zeros)", .min), ("1.5\(zeros)", nil),
        ]
        for (text, expected) in table {
            let decoded = [decode(Int64.self, text), screened(Int64.self, text)]
            #expect(decoded == [expected, expected], "\(text)")
        }
    }

    @Test func noDateTraps() {
        let parts = [
            "1970", "-", "01", "-", "01", "T", "00", ":", "00", ":", "07", ".", "5", "+", "00", ":",
            "00",
        ]
        #expect(decode(Date.self, "\"\(parts.joined())\"")?.timeIntervalSince1970 == 7.5)
        for index in stride(from: 0, to: parts.count, by: 2) {
            for number in boundaries {
                var changed = parts
                changed[index] = String(number)
                _ = decode(Date.self, "\"\(changed.joined())\"")
            }
        }
    }
}

extension SeededGenerator {
    private mutating func zeros() -> String {
        let counts = [0, 0, 0, 1, 19, 38, 39, 110, 127, 128, 130, 256, 400]
        return String(repeating: "0", count: counts.randomElement(using: &self) ?? 0)
    }

    /// A literal for `number` times ten to the power of `scale`.
    fileprivate mutating func spell(_ number: Int128, scale: Int = 0) -> String {
        let (sign, digits) = (number < 0 ? "-" : "", String(number.magnitude))
        let (before, after) = (zeros(), zeros())
        return switch number == 0 ? 0 : next() % 3 {
        case 0: "\(sign)0.\(before)\(digits)\(after)e\(scale + before.count + digits.count)"
        case 1: "\(sign)\(digits)\(after)E\(scale - after.count)"
        default: "\(sign)\(digits).0\(after)e\(scale < 0 ? "-" : "+")\(before)\(abs(scale))"
        }
    }
}
