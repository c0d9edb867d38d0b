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
    public static let eventsMax = 10_000

    /// Longer text, which a client may have chosen, is cut and ends with `...`.
    public static let textBytesMax = 1_024

    private struct State {
        var events: [AuditEvent] = []
        var counts: [AuditEvent.Outcome: Int] = [:]
        var droppedCount = 0
        var droppedChangeCount = 0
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
        }
    }

    /// Removes the events, oldest first, and the number dropped since the last call.
    public func take() -> (events: [AuditEvent], droppedCount: Int) {
        state.withLock { state in
            defer { state = State(droppedChangeCount: state.droppedChangeCount) }
            return (state.events, state.droppedCount)
        }
    }

    private static func bounded(_ text: String) -> String {
        guard text.utf8.count > textBytesMax else { return text }
        return String(decoding: text.utf8.prefix(textBytesMax), as: UTF8.self) + "..."
    }
}
