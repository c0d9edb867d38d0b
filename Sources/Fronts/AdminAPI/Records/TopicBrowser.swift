internal import MartletClientCore
internal import MartletCompression
internal import MartletController
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations
internal import MartletStreams

/// Reads pages of a topic's committed records, without a consumer group.
struct TopicBrowser {
    /// Where the first page begins.
    enum Start {
        /// The end for a backward scan, and otherwise the start.
        case edge
        case offset(Int64)
        case time(Int64)
        case cursor(OffsetCursor)
    }

    struct Result<Item> {
        let items: [Item]
        let scannedCount: Int
        let unavailable: [Int32]

        /// Nil if nothing is left in the direction of the scan.
        let next: OffsetCursor?

        /// Where the records begin that are newer than all of this page.
        let tail: OffsetCursor
    }

    /// Scans that meet a batch which is larger than their reservation wait here.
    private let largeWork: LargeWorkQueue
    private let client: any KafkaCluster
    private let topic: MetadataResponse.Topic
    private let isBackward: Bool

    /// A cursor's positions mean something only for this topic and this choice of partitions.
    private let topicTag: Int64

    init(
        _ client: any KafkaCluster,
        topic name: String,
        partition: Int32?,
        isBackward: Bool,
        largeWork: LargeWorkQueue
    ) async throws {
        var topic = try await client.topics.describe(name)
        if let partition {
            topic.partitions = topic.partitions.filter { $0.index == partition }
            guard !topic.partitions.isEmpty else {
                throw APIError(.notFound, "topic '\(name)' has no partition \(partition)")
            }
        }
        guard topic.partitions.count <= Limits.browsedPartitionsMax else {
            throw APIError(
                .invalidRequest,
                "the topic has more than \(Limits.browsedPartitionsMax) partitions: choose one"
            )
        }
        self.client = client
        self.largeWork = largeWork
        self.topic = topic
        self.isBackward = isBackward
        let choice = partition.map { UInt64($0) + 1 } ?? 0
        topicTag = Int64((topic.topicID.high ^ topic.topicID.low ^ choice) & (.max >> 2))
    }

    /// `select` and `confirm` are those of `RecordScan`; `prepare` runs between them, after each fetch.
    func read<Item>(
        from start: Start,
        limit: Int,
        for request: APIRequest,
        select: @escaping (Record, Int32) -> (value: Item, bytes: Int)?,
        prepare: () async throws -> Void = {},
        confirm: (Item) -> ScanVerdict = { _ in .keep }
    ) async throws -> Result<Item> {
        let deadline = ContinuousClock.now + Limits.scanDuration
        let (starts, ends) = await (offsets(of: .start), offsets(of: .committedEnd))
        let indexes = topic.partitions.map(\.index)
        let known = try await positions(at: start)
        // Where a time could not be looked up, later pages must not return records outside it either.
        var positions = known.map { $0 ?? (isBackward ? 0 : OffsetCursor.end) }
        var ranges: [Int32: Range<Int64>] = [:]
        for (slot, index) in indexes.enumerated() where known[slot] != nil {
            guard let first = starts[index], let end = ends[index].map({ max($0, first) }) else {
                continue
            }
            let position = min(max(positions[slot], first), end)
            ranges[index] = isBackward ? first..<position : position..<end
        }
        // A tail that finds nothing new needs no memory.
        let isIdle = ranges.values.allSatisfy(\.isEmpty)
        if !isIdle { try await request.reserveMemory(Limits.pageBytesMax) }
        var turn: QueuedBudget.Lease?
        defer { withExtendedLifetime(turn) {} }
        var scan = RecordScan(ranges, isBackward: isBackward, limit: limit, select: select)
        while case let offsets = scan.nextFetch(isLate: .now >= deadline, confirm: confirm),
            !offsets.isEmpty
        {
            scan.receive(try await fetch(offsets, turn: &turn), for: offsets)
            try await prepare()
        }
        let remaining = scan.remaining
        for (slot, index) in indexes.enumerated() {
            guard let range = remaining[index] else { continue }
            positions[slot] = isBackward ? range.upperBound : range.lowerBound
        }
        let next = OffsetCursor(positions: positions, topicTag: topicTag)
        return Result(
            items: scan.items,
            scannedCount: scan.scannedCount,
            unavailable: indexes.filter { ranges[$0] == nil || scan.unavailable[$0] != nil },
            next: scan.hasMore ? next : nil,
            tail: isBackward
                ? OffsetCursor(
                    positions: indexes.map { ends[$0] ?? OffsetCursor.end },
                    topicTag: topicTag
                ) : next
        )
    }

    private func fetch(
        _ offsets: [Int32: Int64],
        turn: inout QueuedBudget.Lease?
    ) async throws -> [Int32: FetchedPartition] {
        let codecs = turn == nil ? SystemCodecs(limit: Limits.pageBytesMax) : .system
        do {
            return try await client.partitions.fetchAvailable(
                from: offsets,
                in: topic,
                codecs: codecs
            )
        } catch {
            guard turn == nil, case .invalidResponse = error else { throw error }
        }
        turn = await largeWork.lease(
            min(MartletCompression.Limits.payloadBytesMax, largeWork.leaseBytesMax)
        )
        return try await fetch(offsets, turn: &turn)
    }

    /// For each partition, the first offset to read, or for a backward scan the offset after it; nil if unknown.
    private func positions(at start: Start) async throws(APIError) -> [Int64?] {
        let (count, edge) = (topic.partitions.count, isBackward ? OffsetCursor.end : 0)
        switch start {
        case .edge: return Array(repeating: edge, count: count)
        case .offset(let offset):
            return Array(repeating: isBackward ? offset + 1 : offset, count: count)
        case .time(let time):
            let found = await offsets(of: .time(isBackward ? time + 1 : time))
            return topic.partitions.map { partition in
                found[partition.index].map { $0 < 0 ? OffsetCursor.end : $0 }
            }
        case .cursor(let cursor):
            guard cursor.topicTag == topicTag else {
                throw APIError(
                    .conflict,
                    "the cursor belongs to another topic or partition, or to a deleted topic: start again without it"
                )
            }
            // Partitions that were added since have only newer records.
            return (0..<count).map { $0 < cursor.positions.count ? cursor.positions[$0] : 0 }
        }
    }

    private func offsets(of query: MartletClientCore.OffsetQuery) async -> [Int32: Int64] {
        let found = await client.partitions.availableOffsets(of: query, in: [topic])
        return Dictionary(uniqueKeysWithValues: found.map { ($0.key.index, $0.value) })
    }
}

/// A position in each of the partitions that a request reads, in their order.
struct OffsetCursor: Equatable {
    /// Stands for a partition's end, whatever that is when the partition is next available.
    static let end = Int64.max

    /// Precedes the tag, after the positions.
    private static let tagMarker = end - 1

    let positions: [Int64]

    /// 62 bits of the topic's ID and the chosen partition.
    let topicTag: Int64

    var text: String {
        var writer = ByteWriter()
        for number in positions + [Self.tagMarker, topicTag] {
            writer.varint(number == Self.end ? 0 : UInt64(number) + 1)
        }
        return Cursor.text(of: writer.slice)
    }
}

extension OffsetCursor {
    init(decoding bytes: ByteSlice) throws(APIError) {
        var reader = ByteReader(bytes)
        var positions: [Int64] = []
        while !reader.isAtEnd {
            guard let number = (try? reader.varint()).flatMap(Int64.init(exactly:)) else {
                throw Cursor.invalid
            }
            positions.append(number == 0 ? Self.end : number - 1)
        }
        guard let tag = positions.popLast(), positions.popLast() == Self.tagMarker else {
            throw Cursor.invalid
        }
        self.init(positions: positions, topicTag: tag)
    }
}
