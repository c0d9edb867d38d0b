import MartletModel

@testable import MartletRaftCore

/// A seeded source of values at and around the limits of types and formats.
final class ExtremeValues {
    private var random: SeededRandom

    init(seed: UInt64) { random = SeededRandom(seed: seed) }

    func below(_ bound: Int) -> Int { Int.random(in: 0..<bound, using: &random) }

    func flag() -> Bool { below(2) == 0 }

    func pick<Value>(_ values: Value...) -> Value { values[below(values.count)] }

    func number<Number: FixedWidthInteger>() -> Number {
        let near = Int64(1) << pick(0, 0, 15, 31, 53, 60, 61, 62) + Int64(below(4) - 2)
        return below(4) == 0 ? pick(Number.min, Number.max) : Number(clamping: near)
    }

    /// Text that is short, or whose length is 0, `limit` or one more.
    func text(_ limit: Int) -> String {
        String(repeating: "a", count: below(8) == 0 ? pick(0, limit + 1) : pick(1, limit))
    }

    /// Like `text`, and not UTF-8.
    func bytes(_ limit: Int = 32_767) -> ByteSlice {
        ByteSlice([UInt8](repeating: 0xff, count: text(limit).utf8.count))
    }
}
