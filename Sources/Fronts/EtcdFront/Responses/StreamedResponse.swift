internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel

/// A stream of responses that is made bit by bit, elsewhere, as the client takes it.
///
/// Whatever its length, it costs the copy of a keyspace, which is shared, and one batch.
struct StreamedResponse: Sendable {
    enum Message: Sendable {
        /// Encoded, with gRPC's prefix.
        case framed(ByteSlice)
        case value(any WireMessage)
    }

    private var source: Source
    private var ready: ArraySlice<Message> = []

    private enum Source: Sendable {
        case snapshot(SnapshotStream)

        /// The stream keeps a copy of its own unless it follows the latest one.
        case range(RangeStream, LatestKeyspace?)
    }

    init(snapshotOf keyspace: Keyspace) { source = .snapshot(SnapshotStream(keyspace)) }

    init(_ range: RangeStream, following latest: LatestKeyspace? = nil) {
        var range = range
        if latest != nil { range.cursor.detach() }
        source = .range(range, latest)
    }

    /// The copy that it reads, and whether other calls share that.
    var copy: (keyspace: Keyspace, isShared: Bool)? {
        switch source {
        case .snapshot(let stream): (stream.keyspace, false)
        case .range(_, let latest): latest.map { ($0.keyspace, true) }
        }
    }

    var pool: JobPool { copy.map { JobPool(reading: $0.keyspace) } ?? .workers }

    /// The size of the messages that have not been taken.
    var heldBytes: Int {
        ready.reduce(0) { sum, message in
            switch message {
            case .framed(let bytes): sum + bytes.count
            case .value(let value): sum + value.encodedLength
            }
        }
    }

    mutating func takeReady() -> Message? {
        // A slice keeps the elements that it has dropped.
        defer { if ready.isEmpty { ready = [] } }
        return ready.popFirst()
    }

    /// Makes the next batch; false at the end.
    mutating func refill(isFramed: Bool) throws(KeyspaceError) -> Bool {
        let batch: [any WireMessage]
        switch source {
        case .snapshot(var stream):
            batch = try stream.batch()
            source = .snapshot(stream)
        case .range(var stream, let latest):
            if let latest { stream.cursor.attach(to: latest.keyspace) }
            batch = try stream.batch()
            if latest != nil { stream.cursor.detach() }
            source = .range(stream, latest)
        }
        ready = batch.map { isFramed ? .framed(Self.framed($0)) : .value($0) }[...]
        return !ready.isEmpty
    }

    static func framed(_ message: some WireMessage) -> ByteSlice {
        let length = message.encodedLength
        var writer = ByteWriter(capacity: length + 5)
        writer.byte(0)
        withUnsafeBytes(of: UInt32(clamping: length).bigEndian) { writer.raw($0) }
        message.encode(into: &writer)
        return writer.slice
    }
}

/// The answers of `Snapshot`: the keyspace's file in blocks, its digest last.
struct SnapshotStream: Sendable {
    fileprivate let keyspace: Keyspace
    private var file: KeyspaceFileWriter?

    init(_ keyspace: Keyspace) { self.keyspace = keyspace }

    /// The first batch also goes through the keyspace's index, to know its length.
    mutating func batch() throws(KeyspaceError) -> [any WireMessage] {
        var writer = file ?? KeyspaceFileWriter(keyspace)
        var messages: [any WireMessage] = []
        var byteCount = 0
        while byteCount < Limits.streamBacklogBytes {
            guard let block = try writer.next(Limits.snapshotBlockBytes) else { break }
            byteCount += block.count
            let response = SnapshotResponse(
                remainingBytes: UInt64(writer.remaining),
                blob: block,
                version: ServerVersion.storage
            )
            messages.append(response)
        }
        file = writer
        return messages
    }
}

/// The answers of `RangeStream`: pages that grow, and in the last one what is said of all.
struct RangeStream: Sendable {
    fileprivate var cursor: RangeCursor
    private let header: ResponseHeader
    private var given: Int64 = 0
    private var keys = Limits.streamedKeysAtFirst
    private var isEnded = false

    init(
        _ request: RangeRequest,
        of keyspace: Keyspace,
        _ header: ResponseHeader
    ) throws(KeyspaceError) {
        var request = request
        request.sortTarget = .key
        cursor = try RangeCursor(request, in: keyspace)
        self.header = header
    }

    mutating func batch() throws(KeyspaceError) -> [any WireMessage] {
        guard !isEnded else { return [] }
        var response = RangeResponse()
        isEnded = try !fill(&response.kvs)
        given += Int64(response.kvs.count)
        if isEnded {
            response.header = header
            (response.count, response.more) = cursor.extent(given: given)
        }
        let length = response.encodedLength
        if length < Limits.streamedBytesMax / 2 { keys = min(keys * 2, Limits.streamedKeysMax) }
        return [RangeStreamResponse(rangeResponse: response)]
    }

    /// Takes keys until the page is full; whether some may be left.
    private mutating func fill(_ page: inout [KeyValue]) throws(KeyspaceError) -> Bool {
        var byteCount = 0
        let most = keys
        return try cursor.next { value in
            page.append(value)
            byteCount += value.key.count + value.value.count
            return page.count < most && byteCount < Limits.streamedBytesMax
        }
    }
}
