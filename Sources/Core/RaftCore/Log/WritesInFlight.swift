internal import DequeModule
internal import MartletModel

/// The writes that have been issued but not yet reported durable, oldest first.
///
/// Each records the last index of the current log that it covers. Truncation lowers that index, so
/// a late receipt never covers an overwritten entry, even if an identical entry has been appended
/// since. This is the ABA race that etcd-io/raft's `newStorageAppendResp` solves with terms.
struct WritesInFlight: Sendable {
    private struct Write {
        let number: UInt64
        var coveredIndex: LogIndex
    }

    private var writes = Deque<Write>()

    /// The number of the newest write, counting from 1; zero before the first.
    private(set) var lastNumber: UInt64 = 0

    /// The number of the last durable write, at most `lastNumber`.
    private(set) var durableNumber: UInt64 = 0

    var isEmpty: Bool { writes.isEmpty }

    var count: Int { writes.count }

    /// Registers a write that covers the log through `index`, and returns its number.
    ///
    /// A write that covers nothing new is not stored, so these cannot accumulate on a stalled disk.
    mutating func begin(covering index: LogIndex) -> UInt64 {
        lastNumber += 1
        if let last = writes.last, last.coveredIndex == index { return lastNumber }
        writes.append(Write(number: lastNumber, coveredIndex: index))
        return lastNumber
    }

    /// Limits every pending write to `index` after the log was truncated.
    mutating func truncate(to index: LogIndex) {
        for position in writes.indices {
            writes[position].coveredIndex = min(writes[position].coveredIndex, index)
        }
    }

    /// Completes all writes through `number`; returns the highest index they cover, if any.
    mutating func complete(_ number: UInt64) -> LogIndex? {
        guard number > durableNumber, number <= lastNumber else { return nil }
        durableNumber = number
        var covered: LogIndex?
        while let write = writes.first, write.number <= number {
            covered = max(covered ?? .zero, write.coveredIndex)
            writes.removeFirst()
        }
        return covered
    }
}
