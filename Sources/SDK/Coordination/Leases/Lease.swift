internal import Synchronization

/// The identifier of a lease.
public struct LeaseID: RawRepresentable, Hashable, Sendable, CustomStringConvertible {
    /// The number by which the server knows the lease.
    public let rawValue: Int64

    /// Wraps a lease's number.
    ///
    /// - Parameter rawValue: The number by which the server knows the lease.
    public init(rawValue: Int64) { self.rawValue = rawValue }

    /// The number in hexadecimal, as `etcdctl` accepts it.
    public var description: String { String(rawValue, radix: 16) }
}

/// A lease that the client keeps alive.
public final class Lease: Sendable {
    /// The part of the time to live during which a renewal is trusted.
    ///
    /// The rest allows for clock drift, and lets a body stop before another process takes over.
    private static let trustedFraction = 0.9

    /// The identifier with which keys are attached to the lease.
    public let id: LeaseID

    /// How long the server keeps the lease after each renewal.
    public let timeToLive: Duration

    /// Nil once the lease is known to have ended.
    private let validUntil: Mutex<ContinuousClock.Instant?>

    /// Whether the lease is certain not to have expired, going by its last renewal.
    ///
    /// The answer can be out of date a moment later. Only a fencing token makes a write safe.
    public var isValid: Bool { remaining > .zero }

    var remaining: Duration { validUntil.withLock { $0.map { $0 - .now } ?? .zero } }

    /// The time until a third of the time to live has passed since the last renewal.
    var untilRenewal: Duration { remaining - timeToLive * (Self.trustedFraction - 1.0 / 3) }

    init(id: LeaseID, timeToLive: Duration, renewedAt time: ContinuousClock.Instant) {
        self.id = id
        self.timeToLive = timeToLive
        validUntil = Mutex(time + timeToLive * Self.trustedFraction)
    }

    /// Records a successful renewal that was sent at `time`.
    func extend(from time: ContinuousClock.Instant) {
        let end = time + timeToLive * Self.trustedFraction
        validUntil.withLock { if $0 != nil { $0 = end } }
    }

    func invalidate() { validUntil.withLock { $0 = nil } }

    /// Invalidates the lease, and returns the error to throw.
    func lose(_ reason: String) -> MartletError {
        invalidate()
        return MartletError(.leaseLost, "lease \(id) is lost: \(reason)", isRetryable: true)
    }
}
