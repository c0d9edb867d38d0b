public import MartletDiagnosticReports
internal import Synchronization

/// The conditions that a node's background jobs and events have raised; any thread may use it.
public final class ConditionBoard: Sendable {
    /// Each source replaces its own conditions, which bounds the board.
    public enum Source: Sendable {
        case backups, tiering, tieredDamage, damage, snapshots, shedding
        case flushes, lostWrites, auditLog, droppedEvents, wrappingKey, vaultToken, tlsFiles,
            oidcKeys
    }

    private typealias Entry = (conditions: [Condition], until: ContinuousClock.Instant?)

    private let entries = Mutex<[Source: Entry]>([:])

    public init() {}

    /// Sets the conditions that hold until `source` says otherwise.
    public func set(_ source: Source, to conditions: [Condition?]) {
        entries.withLock { $0[source] = (conditions.compactMap(\.self), nil) }
    }

    /// Reports an event, which has no end of its own, for some minutes.
    public func raise(_ source: Source, _ condition: Condition, forMinutes minutes: Int) {
        entries.withLock { $0[source] = ([condition], .now + .seconds(60 * minutes)) }
    }

    var conditions: [Condition] {
        let now = ContinuousClock.now
        return entries.withLock { $0.values.filter { now <= $0.until ?? now } }.flatMap(
            \.conditions
        )
    }
}
