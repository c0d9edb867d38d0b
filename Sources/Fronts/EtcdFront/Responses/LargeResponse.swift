internal import DequeModule
internal import MartletEtcdWire
internal import MartletModel

/// A response that is encoded piece by piece as the client takes it, so that no key or value is held twice.
struct LargeResponse: Sendable {
    private enum Part {
        case bytes(ByteSlice)

        /// The elements of a repeated field, which are not encoded yet.
        case pairs(ArraySlice<KeyValue>, field: UInt8)
    }

    /// The length of the whole message.
    let count: Int

    /// The bytes that it does not share with the keyspace.
    let heldBytes: Int
    private var parts: Deque<Part> = []

    init(encoded: ByteSlice) {
        (count, heldBytes, parts) = (encoded.count, encoded.count, [.bytes(encoded)])
    }

    /// The keys and values of a response that `isShared` are the keyspace's own.
    init(_ response: some WireMessage, isShared: Bool = false) {
        count = response.encodedLength
        heldBytes = isShared ? 0 : count
        append(response)
    }

    /// The prefix of a gRPC message, to be sent first.
    var prefix: ByteSlice {
        var writer = ByteWriter(capacity: 5)
        writer.byte(0)
        writer.integer(UInt32(clamping: count).bigEndian)
        return writer.slice
    }

    /// Returns the next bytes, at most `limit`, or nil at the end.
    mutating func take(_ limit: Int) -> ByteSlice? {
        var writer = ByteWriter()
        while case let room = limit - writer.count, room > 0, let part = parts.popFirst() {
            switch part {
            case .bytes(let bytes):
                if bytes.count > room { parts.prepend(.bytes(bytes[room..<bytes.count])) }
                if bytes.count >= limit, room == limit { return bytes[0..<limit] }
                writer.reserve(room)
                writer.slice(bytes[0..<min(room, bytes.count)])
            case .pairs(let pairs, let field):
                writer.reserve(room)
                encode(pairs, field: field, into: &writer, upTo: limit)
            }
        }
        return writer.count > 0 ? writer.slice : nil
    }

    /// Writes the pairs that fit, and puts back the others; the first of these as bytes around its value.
    private mutating func encode(
        _ pairs: ArraySlice<KeyValue>,
        field: UInt8,
        into writer: inout ByteWriter,
        upTo limit: Int
    ) {
        var rest = pairs
        while var pair = rest.popFirst() {
            let length = pair.encodedLength
            // A tag, and a length of at most five bytes.
            if writer.count + length + 6 <= limit {
                writer.begin(field: field, length: length)
                pair.encode(into: &writer)
                continue
            }
            let (value, lease) = (
                exchange(&pair.value, with: .empty), exchange(&pair.lease, with: 0)
            )
            var head = ByteWriter()
            head.begin(field: field, length: length)
            pair.encode(into: &head)
            if !value.isEmpty { head.begin(field: 5, length: value.count) }
            let split = [head.slice, value, KeyValue(lease: lease).encoded].map(Part.bytes)
            return parts.prepend(contentsOf: split + [.pairs(rest, field: field)])
        }
    }

    /// Encodes the fields on the way to a pair itself, and leaves all others to the generated encoders.
    private mutating func append(_ message: some WireMessage) {
        switch message {
        case let txn as TxnResponse:
            parts.append(.bytes(TxnResponse(header: txn.header, succeeded: txn.succeeded).encoded))
            for operation in txn.responses { append(operation, field: 3) }
        case let operation as ResponseOp:
            switch operation.response {
            case .responseRange(let range): append(range, field: 1)
            case .responsePut(let put): append(put, field: 2)
            case .responseDeleteRange(let deletion): append(deletion, field: 3)
            case .responseTxn(let txn): append(txn, field: 4)
            case nil: break
            }
        case let range as RangeResponse:
            parts.append(.bytes(RangeResponse(header: range.header).encoded))
            parts.append(.pairs(range.kvs[...], field: 2))
            parts.append(.bytes(RangeResponse(more: range.more, count: range.count).encoded))
        case let put as PutResponse:
            parts.append(.bytes(PutResponse(header: put.header).encoded))
            if let pair = put.prevKv { parts.append(.pairs([pair], field: 2)) }
        case let deletion as DeleteRangeResponse:
            let head = DeleteRangeResponse(header: deletion.header, deleted: deletion.deleted)
            parts += [.bytes(head.encoded), .pairs(deletion.prevKvs[...], field: 3)]
        default: parts.append(.bytes(message.encoded))
        }
    }

    private mutating func append(_ message: some WireMessage, field: UInt8) {
        var writer = ByteWriter()
        writer.begin(field: field, length: message.encodedLength)
        parts.append(.bytes(writer.slice))
        append(message)
    }
}

extension ByteWriter {
    /// Writes the tag and the length of a length-delimited field.
    fileprivate mutating func begin(field: UInt8, length: Int) {
        byte(field << 3 | 2)
        varint(UInt64(length))
    }
}
