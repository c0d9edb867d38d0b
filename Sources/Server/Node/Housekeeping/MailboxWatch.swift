internal import NIOCore
internal import Synchronization

/// Tells other threads whether a shard is behind with its mailbox.
final class MailboxWatch: Sendable {
    /// Half a tick.
    private static let delayNanosecondsMax: UInt64 = 25_000_000

    /// The time of the oldest wake-up that the shard has not handled, or zero.
    private let wokenAt = Atomic<UInt64>(0)

    var isBehind: Bool {
        let since = wokenAt.load(ordering: .relaxed)
        return since != 0 && NIODeadline.now().uptimeNanoseconds > since + Self.delayNanosecondsMax
    }

    func willWake() {
        let now = NIODeadline.now().uptimeNanoseconds
        _ = wokenAt.compareExchange(expected: 0, desired: now, ordering: .relaxed)
    }

    func didWake() { wokenAt.store(0, ordering: .relaxed) }
}
