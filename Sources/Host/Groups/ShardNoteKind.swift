internal import Bytes

/// The first byte of a peer note that a shard handles itself; every other note goes to the Kafka front.
enum ShardNoteKind: UInt8 {
    case diskPressure = 0xd5
    case inSyncReplicas = 0xff

    init?(of note: ByteSlice) {
        guard !note.isEmpty else { return nil }
        self.init(rawValue: note[0])
    }
}
