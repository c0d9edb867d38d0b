internal import MartletEtcdWire

/// Finds the call of a stream that was reset; it costs nothing until a connection's first reset.
struct StreamIndex {
    private var calls: [StreamID: SlotID]?

    mutating func set(_ call: SlotID?, on stream: StreamID) { calls?[stream] = call }

    mutating func call(on stream: StreamID, in entries: SlotTable<SessionCall>) -> SlotID? {
        if calls == nil {
            calls = [:]
            for id in entries.ids {
                if let entry = entries[id] { set(id, on: entry.stream) }
            }
        }
        return calls?[stream]
    }
}
