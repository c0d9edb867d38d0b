internal import MartletModel

/// Splits a client's byte stream into requests, each preceded by its length as a big-endian `Int32`.
///
/// Each request gets its own array, of which its keys and records become slices.
struct RequestFrames {
    private var head: [UInt8] = []
    private var body: [UInt8] = []
    private var wanted = 0
    private var skimmer: ProduceSkimmer?

    /// The longest complete request so far; up to this size the buffer is reserved at once, not grown.
    private var provenBytes = Limits.smallRequestBytes

    /// The largest valid request.
    var bytesMax = ConnectionLimits.builtIn.requestBytes

    /// The bytes of a Produce request beyond which it loses batches or is split.
    var produceBytesMax = Int.max

    /// Whether a request's buffer may be allocated before its bytes arrive.
    var allocatesAhead = true

    /// What has arrived of the incomplete request, and what its buffer takes without growing.
    var receivedBytes: Int { body.count }
    var heldBytes: Int { min(wanted, body.capacity) }

    /// A length prefix is outside `1...bytesMax`.
    struct BadLength: Error, Equatable {
        var length: Int
    }

    /// Consumes all of `bytes`, and passes each request that becomes complete to `take`.
    mutating func receive(
        _ bytes: UnsafeRawBufferPointer,
        _ take: (ByteSlice) -> Void
    ) throws(BadLength) {
        var rest = bytes[...]
        while !rest.isEmpty {
            if wanted == 0 {
                try readHead(&rest)
            } else {
                readBody(&rest, take)
            }
            guard wanted > 0, body.count == wanted, skimmer?.awaitedCount ?? 0 == 0 else {
                continue
            }
            provenBytes = max(provenBytes, wanted)
            let request = ByteSlice(body)
            body = []
            (wanted, skimmer) = (0, nil)
            take(request)
        }
    }

    private mutating func readBody(
        _ rest: inout Slice<UnsafeRawBufferPointer>,
        _ take: (ByteSlice) -> Void
    ) {
        let dropped = min(skimmer?.awaitedCount ?? 0, rest.count)
        skimmer?.awaitedCount -= dropped
        rest = rest.dropFirst(dropped)
        // A tunnel delivers a batch in one piece, which must not be copied before it is dropped.
        let stepBytes = skimmer == nil ? rest.count : Limits.bytesPerBufferMax
        let count = min(wanted - body.count, rest.count, stepBytes)
        // Doubling would take up to twice what is kept of the request.
        if case let needed = body.count + count, needed > body.capacity {
            let kept = skimmer.map { max($0.bytesMax, needed) + Limits.bytesPerBufferMax } ?? wanted
            body.reserveCapacity(min(wanted, kept, 2 * needed))
        }
        body.append(contentsOf: rest.prefix(count))
        rest = rest.dropFirst(count)
        wanted -= skimmer?.skim(&body, of: wanted, take) ?? 0
    }

    private mutating func readHead(_ rest: inout Slice<UnsafeRawBufferPointer>) throws(BadLength) {
        let count = min(4 - head.count, rest.count)
        head.append(contentsOf: rest.prefix(count))
        rest = rest.dropFirst(count)
        guard head.count == 4 else { return }
        let length = head.reduce(into: Int32(0)) { $0 = $0 << 8 | Int32($1) }
        head.removeAll(keepingCapacity: true)
        guard (1...bytesMax).contains(Int(length)) else {
            throw BadLength(length: Int(length))
        }
        wanted = Int(length)
        if wanted > produceBytesMax { skimmer = ProduceSkimmer(bytesMax: produceBytesMax) }
        // A client must not be able to allocate memory just by announcing a length.
        let ahead = allocatesAhead ? provenBytes : 0
        body.reserveCapacity(min(wanted, produceBytesMax, max(rest.count, ahead)))
    }
}
