internal import MartletKafkaWire
internal import MartletModel

/// Keeps a Produce request within what a connection can hold, while it arrives.
///
/// It drops the batches beyond that, and the producer gets an error for each. On a closed connection it would
/// send the same for ever. With acks=0 nothing reports an error or expects one response, so it splits the request.
struct ProduceSkimmer {
    /// Shorter records stay, since each replacement moves the bytes behind it.
    private static let droppedBytesMin = 512

    /// Clients send no tags and no topics without partitions, which would be read again with each piece.
    private static let tagsMax: UInt64 = 8

    /// The size of a split request's parts, unless a batch is larger.
    private static let partBytes = 1 << 20

    /// Each part repeats the header and a topic's name, which must not multiply the request.
    private static let repeatedBytesMax = partBytes / 8

    /// An array's count in the request, and the elements that have not begun yet.
    private struct Count {
        var field = 0..<0
        var (total, left) = (0, 0)
    }

    /// Where a request is read up to: its start, or the end of some records.
    private struct Place {
        var offset = 0
        var version: Int16?
        var expectsResponse = true
        var (topics, partitions) = (Count(), Count())

        /// Where the last topic begins, and where the last records' topic or else their partition does.
        var (topicStart, entryStart) = (0, 0)

        var isFlexible: Bool { version ?? 0 >= 9 }

        var canSplit: Bool {
            let repeated = topics.field.lowerBound + partitions.field.lowerBound - topicStart
            return !expectsResponse && repeated <= ProduceSkimmer.repeatedBytesMax
        }

        /// The length of an array or of records, as this version writes it.
        func length(_ count: Int) -> [UInt8] {
            var writer = ByteWriter()
            isFlexible ? writer.varint(UInt64(count + 1)) : writer.integer(Int32(count).bigEndian)
            return writer.bytes
        }
    }

    /// The bytes of a request within which batches are kept.
    let bytesMax: Int
    private var place = Place()

    /// The dropped bytes that have yet to arrive.
    var awaitedCount = 0

    init(bytesMax: Int) { self.bytesMax = bytesMax }

    /// Drops or splits off the records that begin in `body`, and returns how much shorter the request has become.
    ///
    /// `take` gets the parts that are split off. Other requests, and what is malformed, stay as they are.
    mutating func skim(_ body: inout [UInt8], of length: Int, _ take: (ByteSlice) -> Void) -> Int {
        var removedCount = 0
        while place.offset <= body.count,
            let (next, field, start) = try? Self.records(after: place, in: ByteSlice(body)),
            next.offset + removedCount <= length
        {
            if place.canSplit, next.offset > min(bytesMax, Self.partBytes) {
                removedCount += body.count
                take(split(&body, before: next))
                removedCount -= body.count
                continue
            }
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
            let stub = place.length(dropped.count) + dropped
            awaitedCount = max(0, next.offset - body.count)
            body.replaceSubrange(field..<next.offset - awaitedCount, with: stub)
            place.offset = field + stub.count
            removedCount += next.offset - place.offset
        }
        return removedCount
    }

    /// Returns the batches up to `place` as a request of their own, and leaves one of the others in `body`.
    private mutating func split(_ body: inout [UInt8], before next: Place) -> ByteSlice {
        let (topics, partitions) = (place.topics, place.partitions)
        var rest = Array(body[..<topics.field.lowerBound])
        rest += place.length(topics.left + min(1, partitions.left))
        if partitions.left > 0 {
            rest += body[place.topicStart..<partitions.field.lowerBound]
            rest += place.length(partitions.left)
        }
        rest += body[next.entryStart...]
        var part = exchange(&body, with: rest)
        // The partition, the topic and the request each end with their tags.
        part.replaceSubrange(place.offset..., with: place.isFlexible ? [0, 0, 0] : [])
        for count in [partitions, topics] {
            part.replaceSubrange(count.field, with: place.length(count.total - count.left))
        }
        place = Place()
        return ByteSlice(part)
    }

    /// Where the next records end, and where their length and they begin; it throws if that has not arrived.
    private static func records(
        after start: Place,
        in body: ByteSlice
    ) throws(DecodeError) -> (end: Place, field: Int, start: Int)? {
        var (place, reader) = (start, ByteReader(body))
        func length<Width: FixedWidthInteger>(_: Width.Type) throws(DecodeError) -> Int {
            let value =
                place.isFlexible
                ? Int(clamping: try reader.varint()) - 1
                : Int(try reader.integer(Width.self).bigEndian)
            return min(max(0, value), Int(Int32.max))
        }
        func count() throws(DecodeError) -> Count {
            let (start, total) = (reader.position, try length(Int32.self))
            return Count(field: start..<reader.position, total: total, left: total)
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
            // `acks` lies between the transactional ID and the timeout.
            try reader.skip(version >= 3 ? length(Int16.self) : 0)
            place.expectsResponse = try reader.integer(Int16.self) != 0
            try reader.skip(4)
            place.topics = try count()
        } else {
            try skipTags()
            if place.partitions.left == 0 { try skipTags() }
        }
        place.entryStart = reader.position
        if place.partitions.left == 0 {
            guard place.topics.left > 0 else { return nil }
            place.topics.left -= 1
            place.topicStart = reader.position
            try reader.skip(place.version ?? 0 >= 13 ? 16 : length(Int16.self))
            place.partitions = try count()
        }
        guard place.partitions.left > 0 else { return nil }
        place.partitions.left -= 1
        try reader.skip(4)
        let field = reader.position
        let byteCount = try length(Int32.self)
        place.offset = reader.position + byteCount
        return (place, field, reader.position)
    }
}
