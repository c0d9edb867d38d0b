internal import Synchronization

/// A node-wide limit on buffered bytes, shared by the fronts of all shards.
///
/// The budget only counts. Its users decide what to reject or evict when it is exceeded.
public final class ByteBudget: Sendable {
    public let limitBytes: Int
    private let used = Atomic(0)

    public init(limitBytes: Int) {
        precondition(limitBytes >= 0, "a budget cannot be negative")
        self.limitBytes = limitBytes
    }

    /// The sum that the shards have published.
    public var usedBytes: Int { used.load(ordering: .relaxed) }

    fileprivate func add(_ byteCount: Int) { used.add(byteCount, ordering: .relaxed) }
}

/// One shard's account with a ``ByteBudget``.
///
/// Small changes stay local, so ordinary requests write no shared memory. A shard sees its own usage
/// exactly, and each other shard's to within ``publishStepBytes``.
public struct BudgetAccount {
    /// The change in local usage at which it is published.
    public static let publishStepBytes = 64 << 10

    private let budget: ByteBudget
    private var publishedBytes = 0

    /// The bytes that this shard holds.
    public private(set) var localBytes = 0

    public init(_ budget: ByteBudget) { self.budget = budget }

    public var limitBytes: Int { budget.limitBytes }

    /// The bytes that the whole node holds.
    public var usedBytes: Int { budget.usedBytes + localBytes - publishedBytes }

    public var availableBytes: Int { max(0, limitBytes - usedBytes) }

    public var isExceeded: Bool { usedBytes > limitBytes }

    /// Records that this shard holds `byteCount` more bytes, or fewer if it is negative.
    public mutating func add(_ byteCount: Int) {
        localBytes += byteCount
        precondition(localBytes >= 0, "more bytes were released than were held")
        let change = localBytes - publishedBytes
        guard abs(change) >= Self.publishStepBytes || localBytes == 0 && change != 0 else { return }
        budget.add(change)
        publishedBytes = localBytes
    }
}
