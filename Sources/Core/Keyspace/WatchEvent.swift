internal import MartletModel

/// An event whose values may be evicted, so that it can be matched and measured without a read.
struct WatchEvent: Sendable {
    var version: KeyVersion

    /// The version for `prev_kv`.
    var previous: KeyVersion?

    var type: Event.EventType { version.isTombstone ? .delete : .put }

    var revision: Revision { version.position.revision }

    var isResident: Bool { version.value.isResident && previous?.value.isResident != false }

    /// About how large the event is on the wire.
    var byteCount: Int { sum { 32 + $0.key.count + $0.value.byteCount } }

    var evictedByteCount: Int { sum { $0.value.isResident ? 0 : $0.value.byteCount } }

    /// The event for a client, which requires `isResident`.
    var message: Event {
        precondition(isResident, "an event is delivered before its values are loaded")
        return residentPart
    }

    /// The event with empty values in place of the evicted ones.
    var residentPart: Event {
        Event(type: type, kv: Self.pair(of: version), prevKv: previous.map(Self.pair))
    }

    private func sum(_ measure: (KeyVersion) -> Int) -> Int {
        measure(version) + (previous.map(measure) ?? 0)
    }

    private static func pair(of version: KeyVersion) -> KeyValue {
        guard case .resident(let bytes) = version.value else {
            return version.keyValue(with: .empty)
        }
        return version.keyValue(with: bytes)
    }
}

/// The events of one revision, in order.
struct WatchChange: Sendable {
    let revision: Revision
    var events: [WatchEvent]

    /// Orders versions by position, and groups them by revision.
    static func all(of versions: some Sequence<KeyVersion>) -> [WatchChange] {
        var changes: [WatchChange] = []
        for version in versions.sorted(by: { $0.position < $1.position }) {
            if changes.last?.revision != version.position.revision {
                changes.append(WatchChange(revision: version.position.revision, events: []))
            }
            changes[changes.count - 1].events.append(WatchEvent(version: version))
        }
        return changes
    }
}
