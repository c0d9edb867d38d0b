public import MartletController
internal import Synchronization

/// An administrative change or a denial; no field may contain a secret or user data.
public struct AuditEvent: Sendable, Equatable {
    public enum API: String, Sendable {
        case etcd, kafka, http, resp, xds

        /// No request caused the change.
        case node
    }

    public enum Outcome: String, Sendable {
        case succeeded

        /// The caller was authorized, but the change was rejected or its result is unknown.
        case failed
        case denied
    }

    /// In milliseconds since the Unix epoch.
    public var time: Int64
    public var identity: Identity

    /// The client's IP address.
    public var host: String
    public var api: API

    /// The protocol's name for the request, such as `CreateTopics`.
    public var action: String

    /// What was changed or denied, such as `topic orders`.
    public var resource: String
    public var outcome: Outcome

    public init(
        time: Int64,
        identity: Identity,
        host: String,
        api: API,
        action: String,
        resource: String,
        outcome: Outcome
    ) {
        self.time = time
        self.identity = identity
        self.host = host
        self.api = api
        self.action = action
        self.resource = resource
        self.outcome = outcome
    }
}

/// The audit events of all shards of a node that have yet to be written.
public final class AuditQueue: Sendable {
    /// The limit for each outcome, so that denials never take the room of changes.
    public static let eventsMax = 20_000

    /// The unwritten changes at which their callers are throttled, long before any is dropped.
    public static let throttlingThreshold = 4_000

    /// The unwritten changes that tenants divide; beyond a share, changes are rejected instead of dropped.
    public static let unwrittenChangesMax = 20_000

    /// Longer text, which a client may have chosen, is cut and ends with `...`.
    public static let textBytesMax = 1_024

    private struct State {
        var events: [AuditEvent] = []
        var counts: [AuditEvent.Outcome: Int] = [:]
        var droppedCount = 0
        var droppedChangeCount = 0
        var unwritten = UnwrittenChanges()
    }

    /// The successful changes that are expected, queued or in the writer's backlog.
    private struct UnwrittenChanges {
        private(set) var byCaller: [Identity: Int] = [:]
        private(set) var byTenant = BudgetTally(limit: AuditQueue.unwrittenChangesMax)
        var isDraining = false
        var isDivided = false
        var isClosed = false

        mutating func add(_ count: Int, for identity: Identity) {
            let held = byCaller[identity, default: 0] + count
            byCaller[identity] = held == 0 ? nil : held
            byTenant.add(count, for: .tenant(identity.tenant))
        }

        func isOutrun(by identity: Identity) -> Bool {
            let limit = AuditQueue.throttlingThreshold
            return isDraining && byTenant.used >= limit
                && byCaller[identity, default: 0] * byCaller.count >= limit
        }

        func isFull(for identity: Identity, isAdmin: Bool) -> Bool {
            guard isAdmin || identity.isDelegate else {
                return isClosed
                    || byTenant.available(to: isDivided ? .tenant(identity.tenant) : .soleTenant)
                        <= 0
            }
            let held = byCaller[identity, default: 0]
            return BudgetHolder.admin.available(
                limit: byTenant.limit,
                used: byTenant.used,
                held: held
            ) <= 0
        }
    }

    private let state = Mutex(State())

    public init() {}

    public var count: Int { state.withLock { $0.events.count } }

    /// The successful changes that were dropped since the node started.
    public var droppedChangeCount: Int { state.withLock { $0.droppedChangeCount } }

    /// Adds an event, or counts it as dropped if the queue is full; it may be called on any thread.
    public func record(_ event: AuditEvent) {
        var event = event
        event.identity.user = event.identity.user.map(Self.bounded)
        event.host = Self.bounded(event.host)
        event.action = Self.bounded(event.action)
        event.resource = Self.bounded(event.resource)
        state.withLock { state in
            guard state.counts[event.outcome, default: 0] < Self.eventsMax else {
                state.droppedCount += 1
                if event.outcome == .succeeded { state.droppedChangeCount += 1 }
                return
            }
            state.counts[event.outcome, default: 0] += 1
            state.events.append(event)
            if event.outcome == .succeeded { state.unwritten.add(1, for: event.identity) }
        }
    }

    /// Whether the caller makes changes faster than the log takes them; false while the log is stalled.
    ///
    /// It passes soon, so it may also delay requests that turn out not to be audited.
    public func isOutrun(by identity: Identity) -> Bool {
        !identity.has(.unmetered) && state.withLock { $0.unwritten.isOutrun(by: identity) }
    }

    /// Whether the caller may make no audited change now: it outruns the log, or its share is full.
    public func throttles(_ identity: Identity, isAdmin: Bool = false) -> Bool {
        guard !identity.has(.unmetered) else { return false }
        return state.withLock {
            $0.unwritten.isOutrun(by: identity)
                || $0.unwritten.isFull(for: identity, isAdmin: isAdmin)
        }
    }

    /// Counts changes that are outside the queue but unwritten, or releases them if `count` is negative.
    public func hold(_ count: Int, for identity: Identity) {
        state.withLock { $0.unwritten.add(count, for: identity) }
    }

    /// Tells whether the log is accepting this node's records.
    public func setDraining(_ isDraining: Bool) {
        state.withLock { $0.unwritten.isDraining = isDraining }
    }

    /// Tells whether the node has no safe place for more changes, which leaves only cluster admins'.
    public func setClosed(_ isClosed: Bool) { state.withLock { $0.unwritten.isClosed = isClosed } }

    /// Tells whether tenants have shares of `unwrittenChangesMax`.
    public func setDivided(_ isDivided: Bool) {
        state.withLock { $0.unwritten.isDivided = isDivided }
    }

    /// Removes the events, oldest first, and the number dropped since the last call.
    public func take() -> (events: [AuditEvent], droppedCount: Int) {
        state.withLock { state in
            for event in state.events where event.outcome == .succeeded {
                state.unwritten.add(-1, for: event.identity)
            }
            defer { (state.events, state.counts, state.droppedCount) = ([], [:], 0) }
            return (state.events, state.droppedCount)
        }
    }

    private static func bounded(_ text: String) -> String {
        guard text.utf8.count > textBytesMax else { return text }
        return String(decoding: text.utf8.prefix(textBytesMax), as: UTF8.self) + "..."
    }
}
