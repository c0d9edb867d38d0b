internal import MartletController
public import MartletGroups
public import MartletModel
public import MartletNodeRuntime

/// The xDS server's presence on the home shard: quotas, and notice of changes to access.
///
/// The streams themselves run in tasks, off the shards' threads.
public final class XDSFront: ProtocolFront {
    private let pipeline: RequestPipeline

    /// One for each stream.
    private var observers: [UInt64: AsyncStream<Void>.Continuation] = [:]
    private var lastObserver: UInt64 = 0
    private var seenVersion: UInt64?

    private init(_ context: FrontContext) {
        pipeline = context.pipeline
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
        guard let connection = pipeline.acquire(.connection, for: identity),
            let watch = pipeline.acquire(.watch, for: identity)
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
    ///
    /// The stream's sender waits for a node that is catching up.
    func admitRequest(of identity: Identity) throws(RequestRejection) -> Duration {
        let (login, cost) = (
            pipeline.status(of: identity), RequestCost(.interactive, billing: .paced)
        )
        if let rejection = pipeline.admit(identity, login, cost, whileCatchingUp: true) {
            throw rejection
        }
        return delay(identity, .none)
    }

    /// Charges responses, and returns how long the stream must wait before it sends more.
    func chargeResponses(of identity: Identity, byteCount: Int) -> Duration {
        pipeline.charge(identity, readBytes: byteCount)
        return delay(identity, .read)
    }

    private func delay(_ identity: Identity, _ transfer: Transfer) -> Duration {
        let cost = RequestCost(.interactive, transfer, billing: .paced)
        let obstacle = pipeline.obstacle(for: identity, cost, client: nil, isFirstAttempt: true)
        guard case .throttled(let nanoseconds) = obstacle else { return .zero }
        return min(.nanoseconds(nanoseconds), XDSServerLimits.quotaDelayMax)
    }

    public var connectionCount: Int { 0 }

    public func advance(to now: Instant) {}

    public func deliver(_ effects: ShardEffects) {
        guard !observers.isEmpty, pipeline.accessVersion != seenVersion else { return }
        seenVersion = pipeline.accessVersion
        for observer in observers.values { observer.yield() }
    }

    public func flush() {}

    public func beginShutdown() {}
}
