public import Controller
internal import Synchronization

/// An administrative change or a denial; no field may contain a secret or user data.
public struct AuditEvent: Sendable, Equatable {
    public enum API: String, Sendable {
        case etcd, kafka, http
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
    public static let eventsMax = 10_000

    private let pending = Mutex<(events: [AuditEvent], droppedCount: Int)>(([], 0))

    public init() {}

    /// Adds an event, or counts it as dropped if the queue is full; it may be called on any thread.
    public func record(_ event: AuditEvent) {
        pending.withLock {
            if $0.events.count < Self.eventsMax {
                $0.events.append(event)
            } else {
                $0.droppedCount += 1
            }
        }
    }

    /// Removes the events, oldest first, and the number dropped since the last call.
    public func take() -> (events: [AuditEvent], droppedCount: Int) {
        pending.withLock { pending in
            defer { pending = ([], 0) }
            return pending
        }
    }
}
