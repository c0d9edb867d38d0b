internal import MartletEtcdWire
internal import MartletModel

/// Consecutive keys of a range as of one revision.
public struct KeyPage<Value: Sendable>: Sendable {
    /// The entries, in the byte order of their keys.
    public var entries: [KeyEntry<Value>]

    /// The revision that was read; a watch from the next one misses no change.
    public var revision: Int64

    /// Whether the range has more keys after these.
    public var hasMore: Bool
}

/// The pages of a range, all as of the same revision.
///
/// Each page is read when it is asked for. There is at least one, which is empty if the range is.
/// If the revision is compacted before the last page, iteration throws a ``MartletError`` with the
/// code `compacted`.
public struct KeyPages<Value: Sendable>: AsyncSequence, Sendable {
    let cursor: RangeCursor
    let codec: Codec<Value>

    /// Starts at the first page.
    ///
    /// - Returns: The iterator.
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(cursor: cursor, codec: codec) }

    /// Reads the pages of a range.
    public struct AsyncIterator: AsyncIteratorProtocol {
        var cursor: RangeCursor
        let codec: Codec<Value>

        /// Reads the next page.
        ///
        /// - Returns: The page, or nil after the last one.
        /// - Throws: ``MartletError`` if the read fails or a value cannot be decoded.
        public mutating func next() async throws -> KeyPage<Value>? {
            guard let response = try await cursor.next() else { return nil }
            let codec = codec
            return KeyPage(
                entries: try response.kvs.map { try KeyEntry($0, codec) },
                revision: cursor.request.revision,
                hasMore: response.more
            )
        }
    }
}

/// The position of a paged read, which the first response pins to a revision.
struct RangeCursor: Sendable {
    let channel: CoordinationChannel
    private(set) var request: RangeRequest
    private var isFinished = false

    init(_ channel: CoordinationChannel, _ request: RangeRequest) {
        self.channel = channel
        self.request = request
    }

    /// Reads a page of the request's size, or of `limit` keys if that is less.
    mutating func next(limit: Int = .max) async throws -> RangeResponse? {
        guard !isFinished else { return nil }
        var page = request
        page.limit = min(request.limit, Int64(limit))
        guard page.limit > 0 else {
            throw MartletError(.invalidArgument, "a page size or limit must be at least 1")
        }
        let response = try await channel.range(page)
        if request.revision <= 0 { request.revision = response.header?.revision ?? 0 }
        if response.more, let last = response.kvs.last {
            request.key = ByteSlice(last.key.array + [0])
        } else {
            isFinished = true
        }
        return response
    }
}

extension CoordinationChannel {
    func range(_ request: RangeRequest) async throws -> RangeResponse {
        try await call("range", .range, request, request.serializable ? .localRead : .read)
    }
}
