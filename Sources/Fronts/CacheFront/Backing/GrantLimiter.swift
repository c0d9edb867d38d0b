internal import MartletEnvironment
internal import Synchronization

/// Limits the lease grants that the flushes of a node have in progress.
///
/// Many prefixes that flush at once would otherwise fill the shards' queues, so that the node could not
/// renew its own lease, and would lose the writes that it is trying to save.
final class GrantLimiter: Sendable {
    private static let grantsMax = 256

    private let inProgress = Mutex(0)

    /// Waits until `count` more grants fit, or no others are in progress, and then runs `body`.
    func admit(_ count: Int, _ body: () async throws -> Void) async throws {
        while !reserve(count) { try await Runtime.sleep(for: .milliseconds(5)) }
        defer { inProgress.withLock { $0 -= count } }
        try await body()
    }

    private func reserve(_ count: Int) -> Bool {
        inProgress.withLock { total in
            guard total == 0 || total + count <= Self.grantsMax else { return false }
            total += count
            return true
        }
    }
}
