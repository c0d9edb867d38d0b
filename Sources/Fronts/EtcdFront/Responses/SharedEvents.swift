internal import MartletEtcdWire
internal import MartletModel

/// The bytes of events that many watches hear, encoded once for all of them.
///
/// The hub gives all watches of one range the very same list, one after the other. The events are the
/// last field of a response, so their bytes can follow each watch's own header and number.
struct SharedEvents {
    private var events: [Event] = []
    private var encoded: ByteSlice?
    private var knownLength: Int?

    /// How many events were encoded apart, however many heard them.
    private(set) var encodedCount = 0

    /// The delivery is over; its events are not kept.
    mutating func forget() {
        events = []
        encoded = nil
        knownLength = nil
    }

    /// Says what comes next and what follows it: only what two watches in a row hear is worth an
    /// encoding apart, which is copied once more for each.
    mutating func expect(_ events: [Event], before next: [Event]?) {
        if Self.isSame(self.events, events) { return }
        forget()
        if let next, Self.isSame(events, next) { self.events = events }
    }

    /// The encoded size of these events, which is computed once if several watches receive them.
    mutating func length(of events: [Event]) -> Int {
        let isShared = Self.isSame(self.events, events)
        if isShared, let knownLength { return knownLength }
        let byteCount = WatchResponse(events: events).encodedLength
        if isShared { knownLength = byteCount }
        return byteCount
    }

    /// The bytes of these events as a field of `WatchResponse`; nil if one watch alone hears them.
    mutating func bytes(of events: [Event]) -> ByteSlice? {
        guard Self.isSame(self.events, events) else { return nil }
        if let encoded { return encoded }
        let bytes = WatchResponse(events: events).encoded
        encoded = bytes
        encodedCount &+= events.count
        return bytes
    }

    /// Whether it is the same list in memory; to compare the events would cost what is to be saved.
    private static func isSame(_ one: [Event], _ other: [Event]) -> Bool {
        guard !other.isEmpty, one.count == other.count else { return false }
        return one.withUnsafeBufferPointer { mine in
            other.withUnsafeBufferPointer { mine.baseAddress == $0.baseAddress }
        }
    }
}
