public import MartletKeyspace
public import MartletModel

/// The form of `RowWrites` in a log entry.
///
///     base revision: varint · for each change: key: length and bytes · value: length + 1 and bytes, or 0
public enum RowCodec {
    public static func encode(_ writes: RowWrites) -> ByteSlice {
        let byteCount = writes.changes.reduce(16) { $0 + $1.key.count + ($1.value?.count ?? 0) + 8 }
        var writer = ByteWriter(capacity: byteCount)
        writer.varint(UInt64(writes.base.number))
        for (key, value) in writes.changes {
            writer.lengthPrefixed(key)
            writer.varint(value.map { UInt64($0.count + 1) } ?? 0)
            if let value { writer.slice(value) }
        }
        return writer.slice
    }

    public static func decode(_ body: ByteSlice, needsRoom: Bool) throws(DecodeError) -> RowWrites {
        var reader = ByteReader(body)
        let base = Revision(Int64(clamping: try reader.varint()))
        var changes: [RowWrites.Change] = []
        while !reader.isAtEnd {
            let (key, length) = (try reader.lengthPrefixed(), try reader.varint())
            guard !key.isEmpty else { throw .malformed("a row without a key") }
            changes.append((key, length == 0 ? nil : try reader.slice(Int(clamping: length - 1))))
        }
        return RowWrites(base: base, changes: changes, needsRoom: needsRoom)
    }
}
