internal import MartletEtcdWire
internal import MartletModel

/// An encoded response that refers to its large values, so that it does not hold them twice.
struct SplicedMessage: Sendable {
    /// The length of the whole message.
    let count: Int

    /// The message's bytes in order: values, and what lies between them.
    private var parts: ArraySlice<ByteSlice>

    /// The bytes of the first part that have been taken.
    private var offset = 0

    init(encoded: ByteSlice) { (count, parts) = (encoded.count, [encoded]) }

    init(_ response: some WireMessage) {
        var encoder = SplicingEncoder()
        encoder.encode(response)
        (count, parts) = (response.encodedLength, ArraySlice(encoder.parts))
        let length = parts.reduce(0) { $0 + $1.count }
        precondition(length == count, "a spliced message differs from its encoding")
    }

    /// Returns the next bytes, at most `limit`, or nil at the end.
    mutating func take(_ limit: Int) -> ByteSlice? {
        guard let first = takeOfFirstPart(limit), !first.isEmpty else { return nil }
        guard first.count < limit, !parts.isEmpty else { return first }
        var writer = ByteWriter(capacity: limit)
        writer.slice(first)
        while writer.count < limit, let next = takeOfFirstPart(limit - writer.count) {
            writer.slice(next)
        }
        return writer.slice
    }

    private mutating func takeOfFirstPart(_ limit: Int) -> ByteSlice? {
        guard let part = parts.first else { return nil }
        let taken = part[offset..<min(part.count, offset + limit)]
        offset += taken.count
        if offset == part.count { (parts, offset) = (parts.dropFirst(), 0) }
        return taken
    }
}

/// Writes the fields on the way to a value itself, and leaves all others to the generated encoders.
private struct SplicingEncoder {
    /// A shorter value takes less memory as a copy than as a part.
    private static let valueBytesMin = 128

    private var writer = ByteWriter()

    /// The values that `writer` lacks, each with its place there.
    private var values: [(offset: Int, bytes: ByteSlice)] = []

    var parts: [ByteSlice] {
        let framing = writer.slice
        var (parts, start) = ([ByteSlice](), 0)
        parts.reserveCapacity(2 * values.count + 1)
        for (offset, bytes) in values {
            parts += [framing[start..<offset], bytes]
            start = offset
        }
        parts.append(framing[start..<framing.count])
        return parts
    }

    mutating func encode(_ message: some WireMessage) {
        switch message {
        case let txn as TxnResponse:
            TxnResponse(header: txn.header, succeeded: txn.succeeded).encode(into: &writer)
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
            RangeResponse(header: range.header).encode(into: &writer)
            for pair in range.kvs { append(pair: pair, field: 2) }
            RangeResponse(more: range.more, count: range.count).encode(into: &writer)
        case let put as PutResponse:
            PutResponse(header: put.header).encode(into: &writer)
            if let pair = put.prevKv { append(pair: pair, field: 2) }
        case let deletion as DeleteRangeResponse:
            DeleteRangeResponse(header: deletion.header, deleted: deletion.deleted)
                .encode(into: &writer)
            for pair in deletion.prevKvs { append(pair: pair, field: 3) }
        default:
            writer.reserve(message.encodedLength)
            message.encode(into: &writer)
        }
    }

    private mutating func append(_ message: some WireMessage, field: UInt8) {
        begin(field: field, length: message.encodedLength)
        encode(message)
    }

    private mutating func append(pair: KeyValue, field: UInt8) {
        begin(field: field, length: pair.encodedLength)
        guard pair.value.count >= Self.valueBytesMin else { return pair.encode(into: &writer) }
        var head = pair
        (head.value, head.lease) = (.empty, 0)
        head.encode(into: &writer)
        begin(field: 5, length: pair.value.count)
        values.append((writer.count, pair.value))
        KeyValue(lease: pair.lease).encode(into: &writer)
    }

    /// Writes the tag and the length of a length-delimited field.
    private mutating func begin(field: UInt8, length: Int) {
        writer.byte(field << 3 | 2)
        writer.varint(UInt64(length))
    }
}
