internal import MartletKafkaWire
internal import MartletModel

/// Drops the batches of a Produce request that lie beyond what a connection can hold, while it arrives.
///
/// The producer then gets an error for each. On a closed connection it would send the same for ever.
struct ProduceSkimmer {
    /// Shorter records stay, since each replacement moves the bytes behind it.
    private static let droppedBytesMin = 512

    /// Clients send no tags and no topics without partitions, which would be read again with each piece.
    private static let tagsMax: UInt64 = 8

    /// Where a request is read up to: its start, or the end of some records.
    private struct Place {
        var offset = 0
        var version: Int16?
        var (topicsLeft, partitionsLeft) = (0, 0)

        var isFlexible: Bool { version ?? 0 >= 9 }
    }

    /// The bytes of a request within which batches are kept.
    let bytesMax: Int
    private var place = Place()

    /// The dropped bytes that have yet to arrive.
    var awaitedCount = 0

    init(bytesMax: Int) { self.bytesMax = bytesMax }

    /// Drops the records that begin in `body`, and returns how much shorter the whole request has become.
    ///
    /// Other requests, and what is malformed, stay as they are.
    mutating func skim(_ body: inout [UInt8], of length: Int) -> Int {
        var removedCount = 0
        while place.offset <= body.count,
            let (next, field, start) = try? Self.records(after: place, in: ByteSlice(body)),
            next.offset + removedCount <= length
        {
            guard next.offset > bytesMax, next.offset - start >= Self.droppedBytesMin else {
                place = next
                continue
            }
            let headEnd = start + RecordBatchHeader.byteCount
            guard headEnd <= body.count else { break }
            let dropped = DroppedBatch(
                head: ByteSlice(Array(body[start..<headEnd])),
                isFirst: place.version == nil
            ).bytes
            place = next
            var stub = ByteWriter()
            let count = dropped.count
            place.isFlexible ? stub.varint(UInt64(count + 1)) : stub.integer(Int32(count).bigEndian)
            stub.slice(ByteSlice(dropped))
            awaitedCount = max(0, next.offset - body.count)
            body.replaceSubrange(field..<next.offset - awaitedCount, with: stub.bytes)
            place.offset = field + stub.count
            removedCount += next.offset - place.offset
        }
        return removedCount
    }

    /// Where the next records end, and where their length and they begin; it throws if that has not arrived.
    private static func records(
        after start: Place,
        in body: ByteSlice
    ) throws(DecodeError) -> (end: Place, field: Int, start: Int)? {
        var (place, reader) = (start, ByteReader(body))
        func length<Width: FixedWidthInteger>(_: Width.Type) throws(DecodeError) -> Int {
            let count =
                place.isFlexible
                ? Int(clamping: try reader.varint()) - 1
                : Int(try reader.integer(Width.self).bigEndian)
            return min(max(0, count), Int(Int32.max))
        }
        func skipTags() throws(DecodeError) {
            let count = place.isFlexible ? try reader.varint() : 0
            guard count <= tagsMax else { throw .malformed("too many tags") }
            for _ in 0..<count { _ = try (reader.varint(), reader.lengthPrefixed()) }
        }
        try reader.skip(place.offset)
        if place.version == nil {
            let api = try reader.integer(Int16.self).bigEndian
            guard api == KafkaAPI.produce.rawValue else { return nil }
            let version = try reader.integer(Int16.self).bigEndian
            // The correlation ID, and the client ID, which no version has in the compact form.
            try reader.skip(4)
            try reader.skip(length(Int16.self))
            place.version = version
            try skipTags()
            // The transactional ID, `acks` and the timeout.
            try reader.skip((version >= 3 ? length(Int16.self) : 0) + 2 + 4)
            place.topicsLeft = try length(Int32.self)
        } else {
            try skipTags()
            if place.partitionsLeft == 0 { try skipTags() }
        }
        if place.partitionsLeft == 0 {
            guard place.topicsLeft > 0 else { return nil }
            place.topicsLeft -= 1
            try reader.skip(place.version ?? 0 >= 13 ? 16 : length(Int16.self))
            place.partitionsLeft = try length(Int32.self)
        }
        guard place.partitionsLeft > 0 else { return nil }
        place.partitionsLeft -= 1
        try reader.skip(4)
        let field = reader.position
        let count = try length(Int32.self)
        place.offset = reader.position + count
        return (place, field, reader.position)
    }
}
