public import MartletModel

/// The evicted values that a delivery's events leave empty, because they are too many to load at once.
///
/// Indexes are those of the events.
public struct OmittedValues: Sendable, Equatable {
    private let events: [WatchEvent]
    private var history = KeyHistory()

    /// A `source` takes precedence over that of `reading(from:)`.
    init(of events: [WatchEvent], in source: (any ValueSource)?) {
        self.events = events
        history.source = source
    }

    /// Returns a copy that reads through the keyspace's source, and keeps none of its keys alive.
    public func reading(from keyspace: Keyspace) -> OmittedValues {
        var copy = self
        copy.history.source = history.source ?? keyspace.history.source
        copy.history.residency.layout = keyspace.history.residency.layout
        return copy
    }

    /// The bytes that are missing from an event's value and from its previous value.
    public func byteCounts(at index: Int) -> (value: Int, previous: Int) {
        let value = WatchEvent(version: events[index].version).evictedByteCount
        return (value, events[index].evictedByteCount - value)
    }

    /// Reads a complete event; it must not be called on a shard.
    public func event(at index: Int) throws(KeyspaceError) -> Event {
        let event = events[index]
        var message = Event(type: event.type, kv: try history.keyValue(of: event.version))
        if let previous = event.previous { message.prevKv = try history.keyValue(of: previous) }
        return message
    }

    public static func == (left: OmittedValues, right: OmittedValues) -> Bool {
        left.events.elementsEqual(right.events) { $0.version.position == $1.version.position }
    }
}
