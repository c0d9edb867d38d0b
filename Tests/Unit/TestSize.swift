import Glibc

/// The size of the long randomized tests: full with `FULL_TESTS=1` (`make verify`), else a fifth.
///
/// Each test target that needs this file has a symbolic link to it.
enum TestSize {
    static let isFull = getenv("FULL_TESTS").map { String(cString: $0) } == "1"

    /// A count that is `full` at full size, and at least 1.
    static func scaled(_ full: Int) -> Int {
        isFull ? full : max(1, full / 5)
    }

    /// Consecutive seeds, `full` of them at full size.
    static func seeds(_ full: Int, from first: UInt64 = 1) -> Range<UInt64> {
        first..<first + UInt64(scaled(full))
    }
}
