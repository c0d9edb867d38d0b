internal import FoundationEssentials
internal import HTTPTypes
internal import Hummingbird
internal import MartletClientCore
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations
internal import MartletServices
internal import MartletStreams

/// Browsing, following and producing records.
enum MessageRoutes {
    private enum Order: String, CaseIterable {
        case newest, oldest
    }

    private enum Decoding: String, CaseIterable {
        case raw, schema
    }

    private struct NewMessage: Codable {
        struct Header: Codable {
            let name: String
            let nameBytes: BytesInput?
            let value: BytesInput?
        }

        let key: BytesInput?
        let value: BytesInput?
        let partition: Int32?
        let headers: [Header]?
        let producer: String?
        let sequence: Int16?
    }

    private struct MessagePage: Codable {
        var items: [MessageView]
        let scanned: Int
        let nextCursor: String?
        let tailCursor: String
        let unavailablePartitions: [Int32]
    }

    static func add(to table: inout RouteTable, schemas: SchemaRegistry?, largeWork: LargeWorkQueue)
    {
        let query = [
            "order", "partition", "offset", "time_ms", "filter", "wait_ms", "limit", "cursor",
            "decode",
        ]
        table.addRead("topics/{name}/messages", query: query) { request, caller in
            let registry = try request.choice("decode") == Decoding.schema ? schemas : nil
            var page = try await caller.client.withStreams { client in
                guard registry != nil, request["filter"] != nil else {
                    return try await list(request, client, registry, caller, largeWork)
                }
                // A search can decode far more records than it returns.
                return try await caller.compute {
                    try await list(request, client, registry, caller, largeWork)
                }
            }
            if let registry {
                var decoder = MessageDecoder(registry, for: caller, limit: Limits.previewBytes)
                for index in page.items.indices { await page.items[index].decode(with: &decoder) }
            }
            return page
        }
        table.add(.post, "topics/{name}/messages", takes: NewMessage.self) { request, caller in
            let (topic, message) = try await (request.topic, request.body(NewMessage.self))
            let series = try message.producer.map { try ProducerToken.series(in: $0, for: caller) }
            return try await caller.client.withStreams {
                try await produce(message, to: topic, in: series, IdempotentProducer($0))
            }
        }
        table.add(.post, "topics/{name}/producers") { request, caller in
            let topic = try request.topic
            let series = try await caller.client.withStreams {
                try await IdempotentProducer($0).beginSeries(in: topic)
            }
            return try .json(["producer": ProducerToken.text(of: series)], status: .created)
        }
        table.addRead("topics/{name}/partitions/{partition}/messages/{offset}", query: ["decode"]) {
            request,
            caller in
            let registry = try request.choice("decode") == Decoding.schema ? schemas : nil
            var message = try await caller.client.withStreams {
                try await read(request, $0, largeWork)
            }
            if let registry {
                var decoder = MessageDecoder(registry, for: caller, limit: APILimits.bodyBytesMax)
                await message.decode(with: &decoder)
            }
            return message
        }
    }

    private static func list(
        _ request: APIRequest,
        _ client: any KafkaCluster,
        _ registry: SchemaRegistry?,
        _ caller: Caller,
        _ largeWork: LargeWorkQueue
    ) async throws -> MessagePage {
        let isBackward = try request.choice("order") != Order.oldest
        let partition = try request.integer("partition", in: 0...Int32.max)
        let (search, limit) = try (request.search("filter"), request.limit)
        let deadline = ContinuousClock.now + (try request.wait)
        var start = try start(of: request)
        var scanned = 0
        while true {
            // The topic is described again each time, because its leaders and partitions may change.
            let browser = try await TopicBrowser(
                client,
                topic: request.topic,
                partition: partition,
                isBackward: isBackward,
                largeWork: largeWork
            )
            let filter = RecordFilter(search, decodingWith: registry, for: caller)
            let page = try await browser.read(from: start, limit: limit, for: request) {
                (record, partition) -> (value: MessageView, bytes: Int)? in
                guard let match = filter.match(record) else { return nil }
                var view = MessageView(
                    record,
                    in: partition,
                    isPreview: true,
                    decodes: registry != nil
                )
                view.match = match
                return (view, view.byteCount)
            } prepare: {
                try await filter.loadSchemas()
            } confirm: {
                $0.match == .found ? .keep : filter.decide([$0.framed.key, $0.framed.value])
            }
            scanned += page.scannedCount
            if isBackward || !page.items.isEmpty || page.next != nil || .now >= deadline {
                return MessagePage(
                    items: page.items,
                    scanned: scanned,
                    nextCursor: page.next?.text,
                    tailCursor: page.tail.text,
                    unavailablePartitions: page.unavailable
                )
            }
            start = .cursor(page.tail)
            try await Task.sleep(for: Limits.tailInterval)
        }
    }

    private static func start(of request: APIRequest) throws(APIError) -> TopicBrowser.Start {
        let offset = try request.integer("offset", in: 0...APILimits.integerMax)
        let time = try request.integer("time_ms", in: 0...APILimits.integerMax)
        if let cursor = try request.cursor { return .cursor(try OffsetCursor(decoding: cursor)) }
        guard offset == nil || time == nil else {
            throw APIError(.invalidRequest, "give either offset or time_ms")
        }
        return offset.map { .offset($0) } ?? time.map { .time($0) } ?? .edge
    }

    private static func read(
        _ request: APIRequest,
        _ client: any KafkaCluster,
        _ largeWork: LargeWorkQueue
    ) async throws -> MessageView {
        let partition = try request.integer("partition", in: 0...Int32.max) ?? 0
        let offset = try request.integer("offset", in: 0...APILimits.integerMax) ?? 0
        let browser = try await TopicBrowser(
            client,
            topic: request.topic,
            partition: partition,
            isBackward: false,
            largeWork: largeWork
        )
        let page = try await browser.read(from: .offset(offset), limit: 1, for: request) {
            record,
            _ in
            (record, 0)
        }
        guard page.unavailable.isEmpty else {
            throw APIError(.unavailable, "partition \(partition) has no leader, or damaged records")
        }
        guard let record = page.items.first, record.offset.number == offset else {
            throw APIError(.notFound, "there is no committed record at offset \(offset)")
        }
        return MessageView(record, in: partition, isPreview: false, decodes: true)
    }

    private static func produce(
        _ message: NewMessage,
        to topic: String,
        in series: IdempotentProducer.Series?,
        _ producer: IdempotentProducer
    ) async throws -> Response {
        let position = message.sequence ?? 0
        guard (series == nil) == (message.sequence == nil), position >= 0 else {
            throw APIError(.invalidRequest, "give producer together with a sequence from 0")
        }
        let record = try ProducedRecord(
            key: message.key?.bytes(of: "key"),
            value: message.value?.bytes(of: "value"),
            headers: (message.headers ?? []).map {
                try (
                    $0.nameBytes?.bytes(of: "a header") ?? ByteSlice($0.name),
                    $0.value?.bytes(of: "a header")
                )
            },
            timestamp: Date().milliseconds,
            partition: message.partition
        )
        let series = if let series { series } else { try await producer.beginSeries(in: topic) }
        let (partition, offset) = try await producer.produce(
            record,
            to: topic,
            at: position,
            of: series
        )
        return try .json(["partition": Int64(partition), "offset": offset], status: .created)
    }
}

private struct MessageView: Codable {
    enum CodingKeys: CodingKey {
        case partition, offset, timeMs, key, value, headers, decodedKey, decodedValue
    }

    struct Header: Codable {
        let name: String

        /// Present only if the name is not UTF-8.
        let nameBytes: BytesField?
        let value: BytesField?
    }

    let partition: Int32
    let offset: Int64
    let timeMs: Int64
    let key: BytesField?
    let value: BytesField?
    let headers: [Header]
    private var decodedKey: DecodedMessageField?
    private var decodedValue: DecodedMessageField?

    /// The whole key and value, if they are to be decoded.
    private(set) var framed: (key: ByteSlice?, value: ByteSlice?) = (nil, nil)
    var match = RecordFilter.Match.found

    init(_ record: Record, in partition: Int32, isPreview: Bool, decodes: Bool) {
        func kept(_ bytes: ByteSlice?) -> ByteSlice? {
            decodes && MessageDecoder.isFramed(bytes) ? bytes?.compacted : nil
        }
        framed = (kept(record.key), kept(record.value))
        let limit = isPreview ? Limits.previewBytes : .max
        self.partition = partition
        (offset, timeMs) = (record.offset.number, record.timestamp)
        key = record.key.map { BytesField($0, limit: limit) }
        value = record.value.map { BytesField($0, limit: limit) }
        headers = record.headers.prefix(isPreview ? Limits.previewHeaders : .max).map {
            name,
            value in
            let exact = BytesField(name, limit: limit)
            return Header(
                name: name[0..<min(name.count, limit)].text,
                nameBytes: exact.encoding == .utf8 ? nil : exact,
                value: value.map { BytesField($0, limit: limit) }
            )
        }
    }

    mutating func decode(with decoder: inout MessageDecoder) async {
        decodedKey = await decoder.decode(framed.key)
        decodedValue = await decoder.decode(framed.value)
    }

    var byteCount: Int {
        let fields = [key, value] + headers.flatMap { [$0.nameBytes, $0.value] }
        return fields.reduce(0) { $0 + ($1?.data.utf8.count ?? 0) }
            + headers.reduce(0) { $0 + $1.name.utf8.count }
            + (framed.key?.count ?? 0) + (framed.value?.count ?? 0)
    }
}
