internal import MartletEtcdWire
internal import MartletKeyspace
internal import MartletModel

/// A range's answer of any length: measured once, then encoded piece by piece from the tree.
///
/// gRPC wants a message's length before its first byte, so all keys are walked over twice. What
/// waits for the client is a position in the keyspace, never the list. Opening, pieces
/// and closing are one after the other the bytes that the whole answer would have; made on a
/// worker's thread, as a range may pass over any number of deleted keys between two that are there.
struct LongRange: Sendable {
    private let header: ResponseHeader
    private let summary: RangeCursor.Summary
    private var cursor: RangeCursor

    init(
        _ request: RangeRequest,
        in keyspace: Keyspace,
        _ header: ResponseHeader
    ) throws(KeyspaceError) {
        self.header = header
        cursor = try RangeCursor(request, in: keyspace)
        summary = cursor.summary { pair, valueBytes in
            ByteWriter.fieldLength(
                pair.encodedLength + (valueBytes > 0 ? ByteWriter.fieldLength(valueBytes) : 0)
            )
        }
    }

    /// The memory that it keeps between pieces.
    var heldBytes: Int { cursor.listBytes }

    /// Releases the keyspace, which each piece is then given anew.
    mutating func detach() { cursor.detach() }

    /// Reads the response at once, instead of its pieces.
    mutating func whole() throws(KeyspaceError) -> RangeResponse {
        var response = last
        response.header = header
        _ = try cursor.next { pair in
            response.kvs.append(pair)
            return true
        }
        return response
    }

    /// The answer's bytes.
    var encodedLength: Int {
        RangeResponse(header: header).encodedLength + summary.measure + last.encodedLength
    }

    /// gRPC's prefix and what comes before the keys.
    func opening() -> ByteSlice {
        var writer = ByteWriter(capacity: 64)
        writer.byte(0)
        writer.integer(UInt32(clamping: encodedLength).bigEndian)
        RangeResponse(header: header).encode(into: &writer)
        return writer.slice
    }

    /// The next keys, and whether some may be left.
    mutating func piece(
        bytes: Int,
        of keyspace: Keyspace
    ) throws(KeyspaceError) -> (bytes: ByteSlice, isLast: Bool) {
        cursor.attach(to: keyspace)
        defer { cursor.detach() }
        var part = RangeResponse()
        var length = 0
        let mayHaveMore = try cursor.next { value in
            part.kvs.append(value)
            // A tag, and a length of at most five bytes.
            length += value.encodedLength + 6
            return length < bytes
        }
        var writer = ByteWriter(capacity: length)
        part.encode(into: &writer)
        return (writer.slice, !mayHaveMore)
    }

    /// What comes after the keys.
    func closing() -> ByteSlice { last.encoded }

    private var last: RangeResponse { RangeResponse(more: summary.more, count: summary.count) }
}

extension ByteWriter {
    /// The size of a protobuf field with a one-byte tag and `count` bytes of content.
    static func fieldLength(_ count: Int) -> Int {
        1 + varintLength(UInt64(count)) + count
    }
}
