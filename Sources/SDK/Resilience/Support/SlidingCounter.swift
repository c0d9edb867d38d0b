/// A count of recent events, in constant space.
///
/// An event is counted for at least the window's length, and for at most a tenth longer.
struct SlidingCounter {
    private static let bucketsPerWindow = 10

    private let bucketLength: Duration
    private var buckets = [Int](repeating: 0, count: bucketsPerWindow + 1)
    private var current = 0
    private var currentEnd: Duration?
    private var total = 0

    init(window: Duration) {
        precondition(window >= .microseconds(1), "window must be at least one microsecond")
        bucketLength = window / Self.bucketsPerWindow
    }

    mutating func increment(at now: Duration) {
        advance(to: now)
        buckets[current] += 1
        total += 1
    }

    mutating func count(at now: Duration) -> Int {
        advance(to: now)
        return total
    }

    mutating func reset() {
        for index in buckets.indices { buckets[index] = 0 }
        total = 0
        currentEnd = nil
    }

    private mutating func advance(to now: Duration) {
        var end = currentEnd ?? now + bucketLength
        while now >= end, total > 0 {
            current = (current + 1) % buckets.count
            total -= buckets[current]
            buckets[current] = 0
            end += bucketLength
        }
        currentEnd = now >= end ? now + bucketLength : end
    }
}
