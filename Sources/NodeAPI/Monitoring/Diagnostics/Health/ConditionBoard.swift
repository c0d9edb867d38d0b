public import MartletFormats
public import MartletModel
public import MartletNodeRuntime
internal import Synchronization

/// The conditions that a node's background jobs and events have raised; any thread may use it.
public final class ConditionBoard: Sendable {
    /// Each source replaces its own conditions, which bounds the board.
    public enum Source: Hashable, Sendable {
        case backups, tiering, tieredDamage, damage, shedding, addresses, durablePrefixes
        case flushes, lostWrites, auditLog, droppedEvents, wrappingKey, vaultToken, tlsFiles,
            oidcKeys, plaintext
        case snapshot(GroupID)
    }

    private typealias Entry = (conditions: [Condition], until: ContinuousClock.Instant?)

    private let entries = Mutex<[Source: Entry]>([:])
    private let gauges = Mutex<[MemoryGauge]>([])

    public init() {}

    /// Adds memory budgets that belong to no shard.
    public func watch(_ added: [MemoryGauge]) { gauges.withLock { $0 += added } }

    var memoryGauges: [MemoryGauge] { gauges.withLock { $0 } }

    /// Sets the conditions that hold until `source` says otherwise.
    public func set(_ source: Source, to conditions: [Condition?]) {
        entries.withLock {
            $0[source] = conditions.isEmpty ? nil : (conditions.compactMap(\.self), nil)
        }
    }

    /// Reports an event, which has no end of its own, for some minutes.
    public func raise(_ source: Source, _ condition: Condition, forMinutes minutes: Int) {
        entries.withLock { $0[source] = ([condition], .now + .seconds(60 * minutes)) }
    }

    var conditions: [Condition] {
        let now = ContinuousClock.now
        let current = entries.withLock { entries in
            entries = entries.filter { now <= $0.value.until ?? now }
            return entries
        }
        // A bad disk fails the snapshots of all groups, and one example is enough.
        var (others, snapshot): ([Condition], [Condition]) = ([], [])
        for (source, entry) in current {
            if case .snapshot = source {
                snapshot = entry.conditions
            } else {
                others += entry.conditions
            }
        }
        return others + snapshot
    }
}
