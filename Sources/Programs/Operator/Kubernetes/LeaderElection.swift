internal import FoundationEssentials
public import Logging
internal import MartletModel
internal import MartletResilience

struct Lease: KubernetesObject {
    struct Spec: Decodable, Equatable {
        var holderIdentity: String?
        var leaseDurationSeconds: Int64?
        var leaseTransitions: Int64?
        var renewTime: String?
    }

    static let type = ResourceType("coordination.k8s.io/v1", "Lease")
    var metadata: ObjectMeta
    var spec: Spec?
}

/// Decides whether a candidate may take a lease.
///
/// As in client-go, a lease expires when it has not changed for its duration by the candidate's own
/// clock, so the clocks of different machines are never compared.
struct LeaseObserver {
    private var seen: (spec: Lease.Spec, since: ContinuousClock.Instant)?

    mutating func mayTake(
        _ spec: Lease.Spec,
        as identity: String,
        now: ContinuousClock.Instant
    ) -> Bool {
        let since = (seen?.spec == spec ? seen?.since : nil) ?? now
        seen = (spec, since)
        guard let holder = spec.holderIdentity, !holder.isEmpty, holder != identity else {
            return true
        }
        return since.duration(to: now) >= .seconds(spec.leaseDurationSeconds ?? 0)
    }
}

/// Elects one process among those that use the same Lease.
public struct LeaderElection: Sendable {
    /// The leader could not renew its lease in time, or another process has taken it.
    public struct LeadershipLost: Error, CustomStringConvertible {
        public var description: String { "lost the leader election lease" }
    }

    private let client: KubernetesClient
    private let key: ObjectKey
    private let identity: String
    private let seconds: Int64
    private let logger: Logger

    /// The leader stops this long after it sent its last successful renewal, well before the expiry.
    private var renewDeadline: Duration { .seconds(seconds) * 2 / 3 }
    private var retryPeriod: Duration { .seconds(seconds) / 8 }

    /// `identity` must differ between all processes, including restarts of one Pod.
    public init(
        _ client: KubernetesClient,
        lease: ObjectKey,
        identity: String,
        seconds: Int64,
        logger: Logger
    ) {
        self.client = client
        key = lease
        self.identity = identity
        self.seconds = seconds
        self.logger = logger
    }

    /// Waits for the lease and runs `body` while this process holds it.
    ///
    /// It throws `LeadershipLost` after it has cancelled `body`, or `CancellationError`.
    public func run(_ body: @escaping @Sendable () async -> Void) async throws {
        let acquired = try await acquire()
        logger.info("became the leader", metadata: ["identity": "\(identity)"])
        try await supervise(by: [{ try await renew(since: acquired) }]) { await body() }
        try Task.checkCancellation()
    }

    /// Gives up the lease if this process holds it, so that another need not wait for the expiry.
    public func release() async {
        _ = try? await Deadline(renewDeadline).run { _ in
            guard let lease = try await client.get(Lease.self, key),
                lease.spec?.holderIdentity == identity
            else { return }
            try await client.patch(lease, spec: ["holderIdentity": ""])
        }
    }

    private func acquire() async throws -> ContinuousClock.Instant {
        var observer = LeaseObserver()
        while true {
            do {
                let lease = try await client.get(Lease.self, key)
                let now = ContinuousClock.now
                if observer.mayTake(lease?.spec ?? Lease.Spec(), as: identity, now: now) {
                    try await Deadline(renewDeadline).run { _ in try await write(over: lease) }
                    return now
                }
            } catch {
                try Task.checkCancellation()
                if (error as? KubernetesError)?.isConflict != true {
                    logger.warning("cannot acquire the lease", metadata: ["error": "\(error)"])
                }
            }
            try await Task.sleep(for: retryPeriod)
        }
    }

    private func renew(since acquired: ContinuousClock.Instant) async throws {
        var deadline = acquired + renewDeadline
        while true {
            try await Task.sleep(until: min(.now + retryPeriod, deadline))
            let start = ContinuousClock.now
            guard start < deadline else { throw LeadershipLost() }
            do {
                try await Deadline(start.duration(to: deadline)).run { _ in
                    let lease = try await client.get(Lease.self, key)
                    guard lease?.spec?.holderIdentity == identity else { throw LeadershipLost() }
                    try await write(over: lease)
                }
                deadline = start + renewDeadline
            } catch {
                try Task.checkCancellation()
                if error is LeadershipLost { throw error }
                logger.warning("cannot renew the lease", metadata: ["error": "\(error)"])
            }
        }
    }

    /// Fails with a conflict if another process has written the lease since it was read.
    private func write(over lease: Lease?) async throws {
        let now = JSONValue.string(Self.microTime(Date()))
        let isHeld = lease?.spec?.holderIdentity == identity
        let spec: JSONValue = [
            "holderIdentity": .string(identity), "leaseDurationSeconds": .integer(seconds),
            "renewTime": now, "acquireTime": isHeld ? nil : now,
            "leaseTransitions": isHeld ? nil : .integer((lease?.spec?.leaseTransitions ?? -1) + 1),
        ]
        guard let lease else {
            return try await client.create(ObjectManifest(Lease.type, key, ["spec": spec]))
        }
        try await client.patch(lease, spec: spec)
    }

    /// Kubernetes's `MicroTime` needs exactly six fractional digits.
    static func microTime(_ date: Date) -> String {
        let micros = Int64(date.timeIntervalSince1970 * 1_000_000)
        let whole = Date(timeIntervalSince1970: Double(micros / 1_000_000)).ISO8601Format()
        return "\(whole.dropLast()).\(String(micros % 1_000_000 + 1_000_000).dropFirst())Z"
    }
}
