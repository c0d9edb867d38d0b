/// How often values fell between fixed bounds; a plain value, for the one who owns it.
public struct Histogram: Sendable {
    /// What the values count, and so how Prometheus is told.
    public enum Unit: Sendable {
        case nanoseconds
        case one
    }

    let unit: Unit

    /// Upper bounds, each belonging to its bucket; above the last there is one more bucket.
    let bounds: [UInt64]
    private(set) var counts: [UInt64]
    private(set) var sum: UInt64 = 0

    /// `count` buckets, the first up to `first`, each twice as wide as the one before.
    public init(_ unit: Unit, first: UInt64, count: Int) {
        precondition(first > 0 && count > 0, "a histogram needs a first bound and a bucket")
        self.init(unit, bounds: (0..<count).map { first << UInt64($0) })
    }

    private init(_ unit: Unit, bounds: [UInt64]) {
        self.unit = unit
        self.bounds = bounds
        counts = [UInt64](repeating: 0, count: bounds.count + 1)
    }

    init(_ unit: Unit, bounds: [UInt64], counts: [UInt64], sum: UInt64) {
        precondition(counts.count == bounds.count + 1, "each bucket needs a count")
        self.unit = unit
        self.bounds = bounds
        self.counts = counts
        self.sum = sum
    }

    /// Takes over what was counted elsewhere, in buckets of the same bounds.
    public init(_ unit: Unit, counts: [UInt64], sum: UInt64) {
        self.init(unit, first: 1, count: max(1, counts.count - 1))
        for (place, count) in counts.prefix(self.counts.count).enumerated() {
            self.counts[place] = count
        }
        self.sum = sum
    }

    public var total: UInt64 { counts.reduce(0, +) }

    public mutating func observe(_ value: UInt64) {
        var place = 0
        while place < bounds.count, value > bounds[place] { place += 1 }
        counts[place] += 1
        sum &+= value
    }

    /// The histogram of both histograms' values; they must have the same buckets.
    func adding(_ other: Histogram) -> Histogram {
        precondition(bounds == other.bounds, "histograms with different buckets cannot be added")
        var result = self
        result.counts = zip(counts, other.counts).map { $0 + $1 }
        result.sum &+= other.sum
        return result
    }
}

extension Histogram {
    /// etcd's buckets for whatever waits for the disk: 1 ms to 8.2 s.
    public static var diskTime: Histogram {
        Histogram(.nanoseconds, first: 1_000_000, count: 14)
    }

    /// etcd's buckets for the way to a peer and back: 0.1 ms to 3.3 s.
    public static var roundTripTime: Histogram {
        Histogram(.nanoseconds, first: 100_000, count: 16)
    }

    /// The buckets of gRPC servers for their calls: 5 ms to 10 s.
    public static var callTime: Histogram {
        let milliseconds: [UInt64] = [5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000]
        return Histogram(.nanoseconds, bounds: milliseconds.map { $0 * 1_000_000 })
    }

    /// The buckets of Kafka requests: 1 ms to 10 s, including those of ``callTime``.
    public static var requestTime: Histogram {
        Histogram(.nanoseconds, bounds: [1_000_000, 2_500_000] + callTime.bounds)
    }

    /// What holds up an event loop: 16 µs to 0.5 s.
    public static var loopTime: Histogram { Histogram(.nanoseconds, first: 16_000, count: 16) }

    /// Entries of one append: 1 to 4,096.
    static var batchSize: Histogram { Histogram(.one, first: 1, count: 13) }
}
