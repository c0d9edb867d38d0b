internal import Glibc
internal import MartletClientCore

/// How operations are spread over keys or partitions; lower numbers are the hotter ones.
public enum Distribution: Sendable, Equatable {
    case uniform

    /// One after the other, and then from the start.
    case sequential

    /// Item `n`, counted from 1, is chosen in proportion to `1 / n^exponent`.
    case zipfian(exponent: Double)

    /// A fraction of the items receives a fraction of the operations.
    case hotspot(items: Double, operations: Double)

    /// The fraction of operations that go to the hottest of `count` items.
    func hottestShare(among count: Int) -> Double {
        switch self {
        case .uniform, .sequential: return 1 / Double(count)
        case .zipfian(let exponent):
            return 1 / (1...count).reduce(0) { $0 + pow(Double($1), -exponent) }
        case .hotspot(let items, let operations):
            let hot = Self.hotCount(items, of: count)
            guard hot < count else { return 1 / Double(count) }
            return max(operations / Double(hot), (1 - operations) / Double(count - hot))
        }
    }

    static func hotCount(_ fraction: Double, of count: Int) -> Int {
        max(1, Int((fraction * Double(count)).rounded()))
    }
}

/// Draws numbers below `count` from a distribution, in constant time and memory.
struct DistributionSampler {
    private let distribution: Distribution
    private let count: Int
    private let stride: Int
    private var position: Int

    /// Shares of a sequential distribution take the numbers in turn.
    init(_ distribution: Distribution, count: Int, share: LoadLoop.Share = .init()) {
        self.distribution = distribution
        self.count = count
        stride = share.count
        position = share.index % count
    }

    mutating func next(using random: inout SeededRandom) -> Int {
        switch distribution {
        case .uniform: return Int.random(in: 0..<count, using: &random)
        case .sequential:
            defer { position = (position + stride) % count }
            return position
        case .zipfian(let exponent): return zipfian(exponent, &random)
        case .hotspot(let items, let operations):
            let hot = Distribution.hotCount(items, of: count)
            let isHot = hot == count || random.fraction() < operations
            return Int.random(in: isHot ? 0..<hot : hot..<count, using: &random)
        }
    }

    /// Rejection-inversion sampling (Hörmann and Derflinger, 1996).
    private func zipfian(_ exponent: Double, _ random: inout SeededRandom) -> Int {
        let power = 1 - exponent
        let isHarmonic = abs(power) < 1e-9
        func integral(_ x: Double) -> Double { isHarmonic ? log(x) : expm1(power * log(x)) / power }
        func inverse(_ y: Double) -> Double { exp(isHarmonic ? y : log1p(power * y) / power) }
        let (low, high) = (integral(1.5) - 1, integral(Double(count) + 0.5))
        while true {
            let area = low + random.fraction() * (high - low)
            let rank = min(Double(count), max(1, inverse(area).rounded()))
            if area >= integral(rank + 0.5) - pow(rank, -exponent) { return Int(rank) - 1 }
        }
    }
}
