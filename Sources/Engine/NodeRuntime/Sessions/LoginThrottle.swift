public import MartletModel
internal import Synchronization

/// Limits the failed logins per second for each user and client address, across all protocols of a node.
///
/// Other users and addresses are not affected, and the user's own clients at that address succeed on a retry.
public final class LoginThrottle: Sendable {
    public static let failuresPerSecond = 5

    /// Pairs of user and address whose failures are counted in one second.
    private static let sourcesMax = 100_000
    private static let nameBytesMax = 256

    private struct Source: Hashable {
        let user: ByteSlice
        let host: String

        init(user: String, host: String) {
            self.user = ByteSlice(Array(user.utf8.prefix(LoginThrottle.nameBytesMax)))
            self.host = host
        }
    }

    /// The failures of the current second.
    private struct Window {
        var failureCounts: [Source: Int] = [:]
        var end = Instant.zero
    }

    private let window = Mutex(Window())

    public init() {}

    public func isThrottled(_ user: String, from host: String) -> Bool {
        let count = window.withLock { $0.failureCounts[Source(user: user, host: host)] }
        return count ?? 0 >= Self.failuresPerSecond
    }

    public func recordFailure(_ user: String, from host: String) {
        window.withLock {
            guard $0.failureCounts.count < Self.sourcesMax else { return }
            $0.failureCounts[Source(user: user, host: host), default: 0] += 1
        }
    }

    /// Starts a new window once the current one has ended.
    public func advance(to now: Instant) {
        window.withLock { if now >= $0.end { $0 = Window(end: now + 1_000_000_000) } }
    }
}
