internal import MartletClientCore
internal import MartletCompression
internal import MartletModel

/// Reads a topic partition by partition, and holds one fetch and one decompressed batch at a time.
final class TopicCursor: TableCursor {
    private struct PageKey: Hashable {
        let partition: TopicPartition
        let offset: Int64
    }

    /// Nil if each scan names its topic.
    private let fixedTopic: String?
    private let session: QuerySession
    private let cache: PageCache<PageKey, RecordPage>
    private var timeText = TimeText()

    /// The partitions that the scan has not started, the next one last.
    private var remaining: [(partition: Int32, offsets: Range<Int64>)] = []
    private var partition = TopicPartition("", 0)

    /// The offsets of the partition that the scan returns.
    private var wanted: Range<Int64> = 0..<0
    private var fetchOffset: Int64 = 0
    private var fetchBytes = Limits.fetchBytesFirst

    private var pageBytes = 0
    private var batches: ArraySlice<RecordBatch> = []
    private var reader: RecordReader?
    private var record: Record?

    /// A query asks for a column once for each expression that uses it.
    private var decodedValue: SQLValue?
    private var decodedKey: SQLValue?

    init(topic: String?, _ session: QuerySession) {
        fixedTopic = topic
        self.session = session
        cache = PageCache(session)
    }

    var isAtEnd: Bool { record == nil }

    func start(_ plan: ScanPlan, values: [SQLValue]) throws {
        partition.topic = try fixedTopic ?? plan.argument(of: "topic", in: values)
        if fixedTopic == nil { try TopicResolver.validate(partition.topic) }
        remaining = try ranges(within: TopicBounds(plan, values))
        (wanted, fetchOffset, fetchBytes) = (0..<0, 0, Limits.fetchBytesFirst)
        (batches, reader) = ([], nil)
        cache.startScan()
        try advance()
    }

    private func ranges(
        within bounds: TopicBounds
    ) throws -> [(partition: Int32, offsets: Range<Int64>)] {
        let topic = partition.topic
        let extent = try session.extent(of: topic)
        guard !bounds.isEmpty else { return [] }
        let times = bounds.times
        let firsts = times.lower > 0 ? try session.offsets(of: .time(times.lower), in: topic) : [:]
        var ends: [Int32: Int64] = [:]
        if let lateness = session.query.maxLateness, times.hasUpperBound {
            // After a record of this time, none can be old enough to match.
            let margin = Int64(min(max(0, lateness / .milliseconds(1)), 1e15).rounded(.up))
            ends = try session.offsets(of: .time(max(0, times.upper + margin)), in: topic)
        }
        return extent.sorted { $0.key > $1.key }.compactMap { index, offsets in
            let first = max(offsets.lowerBound, bounds.offsets.lower, firsts[index] ?? 0)
            let end = min(offsets.upperBound, bounds.offsets.upper, ends[index] ?? .max)
            return bounds.partitions.contains(Int64(index)) && first < end
                ? (index, first..<end) : nil
        }
    }

    func advance() throws {
        (record, decodedKey, decodedValue) = (nil, nil, nil)
        while true {
            if let next = try nextInBatch() {
                guard wanted.contains(next.offset.number) else { continue }
                session.statistics.recordsRead += 1
                record = next
                return
            } else if let batch = batches.popFirst() {
                if batch.header.baseOffset.number < wanted.upperBound { try open(batch) }
            } else if fetchOffset < wanted.upperBound {
                try fetch()
            } else if let next = remaining.popLast() {
                (partition.index, wanted) = next
                fetchOffset = wanted.lowerBound
            } else {
                return
            }
        }
    }

    private func fetch() throws {
        // The first batch may begin with records that retention has deleted.
        wanted = fetchOffset..<wanted.upperBound
        let page = try cache.page(PageKey(partition: partition, offset: fetchOffset)) {
            let page = try session.fetch(partition, wanted, bytesMax: fetchBytes)
            return (page, page.byteCount)
        }
        (batches, fetchOffset, pageBytes) = (page.batches[...], page.nextOffset, page.byteCount)
        fetchBytes = min(fetchBytes * 2, Limits.fetchBytesMax)
    }

    private func open(_ batch: RecordBatch) throws {
        try session.channel.checkCancellation()
        let memoryLimit = session.query.limits?.memoryBytesMax
        let payload: ByteSlice
        do throws(CompressionError) {
            payload = try batch.decompressedPayload(
                limit: memoryLimit ?? MartletCompression.Limits.payloadBytesMax
            )
        } catch {
            if case .tooLarge = error, let memoryLimit {
                throw QueryError.memoryExceeded(memoryLimit)
            }
            throw damage("\(error)")
        }
        try cache.setCurrent(byteCount: pageBytes + payload.count)
        reader = batch.records(in: payload)
    }

    private func nextInBatch() throws -> Record? {
        do throws(DecodeError) {
            if let record = try reader?.next() { return record }
        } catch {
            throw damage("\(error)")
        }
        reader = nil
        return nil
    }

    private func damage(_ reason: String) -> QueryError {
        QueryError(
            .failed,
            "invalid batch in partition \(partition.index) of '\(partition.topic)': \(reason)"
        )
    }

    func value(ofColumn index: Int) throws -> SQLValue {
        guard let record, let column = TopicTable.Column(rawValue: index) else { return .null }
        switch column {
        case .topic: return .text(ByteSlice(partition.topic))
        case .partition: return .integer(Int64(partition.index))
        case .offset: return .integer(record.offset.number)
        case .time: return timeText.text(of: record.timestamp).map { .text($0) } ?? .null
        case .timestamp:
            // As seconds, this would be after the year 5000.
            if record.timestamp > 100_000_000_000 { session.types.hasReadMilliseconds = true }
            return .integer(record.timestamp)
        case .key:
            let key = try decodedKey ?? decoded(record.key, isKey: true)
            decodedKey = key
            return key
        case .value:
            session.lastValueOrigin = .record(partition, offset: record.offset.number)
            let value = try decodedValue ?? decoded(record.value, isKey: false)
            decodedValue = value
            return value
        case .headers: return Self.json(of: record.headers)
        case .schemaID: return record.value?.schemaID.map { .integer(Int64($0)) } ?? .null
        case .keyBytes: return record.key.map { .blob($0) } ?? .null
        case .valueBytes: return record.value.map { .blob($0) } ?? .null
        }
    }

    /// Decodes bytes that name a registered schema and fit it; others may be any binary data, and stay.
    private func decoded(_ bytes: ByteSlice?, isKey: Bool) throws -> SQLValue {
        guard let bytes else { return .null }
        guard let id = bytes.schemaID else { return .text(bytes) }
        guard let decode = try session.decoder(ofSchema: id, isKey: isKey)?.decode,
            let json = try? decode(bytes.array)
        else {
            session.statistics.undecodedValues += 1
            return .text(bytes)
        }
        if case .null = json { return .null }
        return .text(ByteSlice(json.string ?? JSONWriter().text(json)))
    }

    /// Of headers with the same name the last one counts, as with `lastHeader` in Kafka's clients.
    private static func json(of headers: RecordHeaders) -> SQLValue {
        guard headers.count > 0 else { return .null }
        let fields = Dictionary(headers.map { (ByteSlice($0.name.text), $0.value) }) { $1 }
        let members = fields.sorted { $0.key < $1.key }.map { name, value in
            JSONValue.Member(name.text, value.map { JSONValue.string($0.text) } ?? .null)
        }
        return .text(ByteSlice(JSONWriter().bytes(.object(members))))
    }
}

extension ByteSlice {
    /// The schema ID in the header of Confluent's wire format: a zero byte and a positive 32-bit number.
    var schemaID: Int32? {
        guard count >= 5, self[0] == 0 else { return nil }
        let id = (1...4).reduce(Int32(0)) { $0 << 8 | Int32(self[$1]) }
        return id > 0 ? id : nil
    }
}
