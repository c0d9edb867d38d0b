internal import MartletEtcdWire
internal import MartletKeyspace
internal import MartletModel

/// A watch response that is sent in parts as its client reads, each with only its own values in memory.
struct LargeWatchResponse: Sendable {
    struct Part: Sendable {
        /// A fragment, or the next fields of the only message.
        var fields: WatchResponse

        /// Nil after the last part.
        var rest: LargeWatchResponse?
    }

    private let response: WatchResponse
    private let omitted: OmittedValues?

    /// The size below which a fragment stays, as in etcd; nil if the client wants one message.
    private let fragmentBytesMax: Int?
    private var next = 0

    /// The response must have events and its final header.
    init(_ response: WatchResponse, omitted: OmittedValues?, fragmentBytesMax: Int?) {
        self.response = response
        self.omitted = omitted
        self.fragmentBytesMax = fragmentBytesMax
    }

    var isFragmented: Bool { fragmentBytesMax != nil }

    var hasBegun: Bool { next > 0 }

    var readsFiles: Bool { omitted != nil }

    /// The size of the complete response as one message.
    var encodedLength: Int {
        response.events.indices.reduce(head.encodedLength) { $0 + length(at: $1) }
    }

    func nextPart() -> Result<Part, GRPCStatus> {
        var fields = isFragmented || !hasBegun ? head : WatchResponse()
        fields.fragment = isFragmented
        var (rest, byteCount) = (self, fields.encodedLength)
        for index in next..<response.events.count {
            byteCount += length(at: index)
            if index > next, byteCount >= fragmentBytesMax ?? Limits.workerPieceBytes {
                rest.next = index
                return .success(Part(fields: fields, rest: rest))
            }
            do throws(KeyspaceError) {
                let loaded = try omitted?.event(at: index)
                fields.events.append(loaded ?? response.events[index])
            } catch {
                return .failure(ErrorMapping.status(of: error))
            }
        }
        fields.fragment = false
        return .success(Part(fields: fields))
    }

    private var head: WatchResponse {
        WatchResponse(header: response.header, watchID: response.watchID)
    }

    private func length(at index: Int) -> Int {
        func growth(of pair: KeyValue?, by valueBytes: Int) -> Int {
            guard valueBytes > 0, let length = pair?.encodedLength else { return 0 }
            return ByteWriter.fieldLength(length + ByteWriter.fieldLength(valueBytes))
                - ByteWriter.fieldLength(length)
        }
        let event = response.events[index]
        let (value, previous) = omitted?.byteCounts(at: index) ?? (0, 0)
        return ByteWriter.fieldLength(
            event.encodedLength + growth(of: event.kv, by: value)
                + growth(of: event.prevKv, by: previous)
        )
    }
}
