internal import MartletController
public import MartletGroups
public import MartletModel
public import MartletSessions

/// The xDS server's presence on the home shard: quotas, and notice of changes to access.
///
/// The streams themselves run in tasks, off the shards' threads.
public final class XDSFront: ProtocolFront {
    private let shard: Shard
    private let quotas: QuotaEnforcer

    /// One for each stream.
    private var observers: [UInt64: AsyncStream<Void>.Continuation] = [:]
    private var lastObserver: UInt64 = 0
    private var seenVersion: UInt64?
    private var seenTenancyVersion: UInt64?
    private var seenUsers: UserTable?

    private init(_ context: FrontContext) {
        shard = context.shard
        quotas = context.quotas
    }

    public static var factory: FrontFactory { { XDSFront($0) } }

    /// What a stream holds for as long as it is open.
    struct Admission: Sendable {
        fileprivate let observer: UInt64
        fileprivate let permits: [QuotaPermit]

        /// Yields at once, and whenever tenants, users or ACLs may have changed.
        let accessChanges: AsyncStream<Void>
    }

    /// Counts a stream as one connection and one watch; nil if that exceeds a quota.
    func admit(_ identity: Identity) -> Admission? {
        guard let connection = quotas.acquire(.connection, for: identity),
            let watch = quotas.acquire(.watch, for: identity)
        else { return nil }
        let (changes, observer) = AsyncStream.makeStream(
            of: Void.self,
            bufferingPolicy: .bufferingNewest(1)
        )
        observer.yield()
        lastObserver += 1
        observers[lastObserver] = observer
        return Admission(
            observer: lastObserver,
            permits: [connection, watch],
            accessChanges: changes
        )
    }

    func release(_ admission: Admission) { observers[admission.observer] = nil }

    /// Charges a request, and returns how long the stream must wait before it reads the next.
    func chargeRequest(of identity: Identity) -> Duration {
        quotas.charge(identity, .interactive, .none)
        return delay(identity, .none)
    }

    /// Charges responses, and returns how long the stream must wait before it sends more.
    func chargeResponses(of identity: Identity, byteCount: Int) -> Duration {
        quotas.charge(identity, readBytes: byteCount)
        return delay(identity, .read)
    }

    private func delay(_ identity: Identity, _ transfer: Transfer) -> Duration {
        let nanoseconds = quotas.rateDelay(identity, .interactive, transfer)
        if nanoseconds > 0 { quotas.noteThrottled(identity) }
        return min(.nanoseconds(nanoseconds), Limits.quotaDelayMax)
    }

    public var connectionCount: Int { 0 }

    public func advance(to now: Instant) {}

    public func deliver(_ effects: ShardEffects) {
        guard !observers.isEmpty, shard.metadataVersion != seenVersion else { return }
        seenVersion = shard.metadataVersion
        guard let image = shard.metadata,
            image.tenancy.version != seenTenancyVersion || image.users != seenUsers
        else { return }
        (seenTenancyVersion, seenUsers) = (image.tenancy.version, image.users)
        for observer in observers.values { observer.yield() }
    }

    public func flush() {}

    public func beginShutdown() {}
}
