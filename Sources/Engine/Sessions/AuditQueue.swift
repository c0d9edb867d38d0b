public import MartletController
internal import Synchronization

/// An administrative change or a denial; no field may contain a secret or user data.
public struct AuditEvent: Sendable, Equatable {
    public enum API: String, Sendable {
        case etcd, kafka, http, resp, xds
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
        private(set) var total = 0
        private(set) var byCaller: [Identity: Int] = [:]
        var isDraining = false

        mutating func add(_ count: Int, for identity: Identity) {
            let held = byCaller[identity, default: 0] + count
            byCaller[identity] = held == 0 ? nil : held
            total += count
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

    /// Whether the caller must wait before its next audited change, because it outruns the log.
    ///
    /// A log that is not being written throttles nobody, since repairing it may need changes.
    public func throttles(_ identity: Identity) -> Bool {
        state.withLock { state in
            let (unwritten, limit) = (state.unwritten, Self.throttlingThreshold)
            return unwritten.isDraining && unwritten.total >= limit && !identity.isBackup
                && unwritten.byCaller[identity, default: 0] * unwritten.byCaller.count >= limit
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
