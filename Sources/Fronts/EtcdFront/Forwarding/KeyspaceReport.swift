internal import MartletController
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel

/// The state of one replica of a keyspace, for keyspace lists and health checks.
struct KeyspaceReport: Equatable, Sendable {
    var leader: NodeID?
    var revision: Int64 = 0
    var byteCount: Int64 = 0

    /// The names of the active alarms, each once.
    var alarms: [String] = []

    /// Why the linearizable read failed, if one was asked for and did.
    var readFailure: String?

    /// Encoded only if it or `origin` is set.
    var isImporting = false

    /// The ID of the import or restore that the content comes from, or 0 if there was none.
    ///
    /// It is nil while `isImporting`.
    var origin: UInt64?

    /// Nil unless the keyspace has value files; encoded only after `origin`.
    var indexByteCount: Int64?

    /// Zero if it is unknown.
    var memoryByteCount: Int64 { indexByteCount ?? (isImporting ? 0 : byteCount) }
}

extension KeyspaceReport {
    /// The state of this shard's replica; empty if it has none.
    init(of group: GroupID, on shard: Shard) {
        self.init(leader: shard.status(group)?.leader)
        guard let machine = shard.keyspace(group) else { return }
        let keyspace = machine.keyspace
        revision = keyspace.revision.number
        byteCount = Int64(keyspace.byteCount)
        indexByteCount = machine.indexByteCount.map { Int64($0) }
        alarms = keyspace.alarms.names
        isImporting = machine.isImporting
        if shard.metadata?.identity != nil, !isImporting { origin = keyspace.contentImportID ?? 0 }
    }

    init(from reader: inout ByteReader) throws(DecodeError) {
        let leader = try reader.varint()
        self.init(leader: leader == 0 ? nil : NodeID(leader))
        revision = Int64(truncatingIfNeeded: try reader.varint())
        byteCount = Int64(truncatingIfNeeded: try reader.varint())
        for _ in 0..<(try reader.byte()) { alarms.append(try reader.lengthPrefixed().text) }
        readFailure = try reader.optionalBytes()?.text
        if !reader.isAtEnd { isImporting = try reader.flag() }
        if !reader.isAtEnd { origin = try reader.varint() }
        if !reader.isAtEnd { indexByteCount = Int64(truncatingIfNeeded: try reader.varint()) }
    }

    func encode(into writer: inout ByteWriter) {
        writer.varint(leader?.number ?? 0)
        writer.varints(UInt64(truncatingIfNeeded: revision), UInt64(truncatingIfNeeded: byteCount))
        writer.byte(UInt8(alarms.count))
        for name in alarms { writer.lengthPrefixed(ByteSlice(name)) }
        writer.optionalBytes(readFailure.map { ByteSlice($0) })
        if isImporting || origin != nil { writer.flag(isImporting) }
        guard let origin else { return }
        writer.varint(origin)
        if let indexByteCount { writer.varint(UInt64(truncatingIfNeeded: indexByteCount)) }
    }
}
