internal import MartletCheckers
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// A request of a simulated Kafka application to its client library.
struct StreamsCall {
    /// The number under which the answer comes back.
    let number: UInt64
    let request: StreamsRequest
    /// Whether the application tolerates a second copy arriving later.
    let mayRepeat: Bool
}

enum StreamsRequest {
    case produce(TopicPartition, ByteSlice, transactionalID: ByteSlice? = nil)
    case fetch(FetchCall)
    case deleteRecords(TopicPartition, before: Offset)
    /// Without a key the request goes to any broker.
    case coordinator(CoordinatorKey?, any CoordinatorRequest)

    var place: TopicPartition? {
        switch self {
        case .produce(let place, _, _), .deleteRecords(let place, _): place
        case .fetch(let fetch): fetch.place
        case .coordinator: nil
        }
    }

    var isFollowerFetch: Bool {
        if case .fetch(let fetch) = self { fetch.isFromFollower } else { false }
    }

    /// Whether both fit into one request message.
    func combines(with other: StreamsRequest) -> Bool {
        guard place != other.place else { return false }
        return switch (self, other) {
        case (.produce, .produce): true
        case (.fetch(let one), .fetch(let other)): one.isFromFollower == other.isFromFollower
        default: false
        }
    }
}

struct CoordinatorKey {
    let name: ByteSlice
    var isTransactional = false
}

struct FetchCall {
    var place: TopicPartition
    var offset: Offset
    var isolation: Isolation
    var bytesMax: Int32
    /// Whether any replica may serve it.
    var isFromFollower = false
}

enum StreamsAnswer {
    case produced(ProduceResponse.Partition)
    /// `isResponseEmpty` tells whether no partition of the response had records. Only the first
    /// partition with records is guaranteed a batch (KIP-74).
    case fetched(FetchResponse.Partition, isResponseEmpty: Bool)
    case coordinator(any KafkaMessage, KafkaErrorCode)
    /// There was no response, so the request may or may not have had an effect.
    case unknown

    /// Whether the partition's leader may have changed.
    var needsMetadata: Bool {
        switch self {
        case .produced(let partition): partition.errorCode.isRetriable
        case .fetched(let partition, _): partition.errorCode.isRetriable
        case .coordinator, .unknown: true
        }
    }
}

extension [StreamsRequest] {
    /// The partitions' entries, grouped by topic in the order of first appearance.
    fileprivate func byTopic<Entry>(_ entry: (StreamsRequest) -> Entry?) -> [(ByteSlice, [Entry])] {
        var topics: [(ByteSlice, [Entry])] = []
        for request in self {
            guard let name = request.place?.topic, let entry = entry(request) else { continue }
            if let index = topics.firstIndex(where: { $0.0 == name }) {
                topics[index].1.append(entry)
            } else {
                topics.append((name, [entry]))
            }
        }
        return topics
    }

    /// Finds each request's entry in a response.
    fileprivate func answers(
        _ find: (TopicPartition) -> StreamsAnswer?
    ) throws(Violation) -> [StreamsAnswer] {
        try compactMap(\.place).map { place throws(Violation) in
            guard let answer = find(place) else {
                throw Violation(.wireProtocol, "a response omits \(place)")
            }
            return answer
        }
    }
}

extension ProduceRequest {
    init(_ requests: [StreamsRequest]) {
        var transactionalID: ByteSlice?
        let topics = requests.byTopic { request -> Partition? in
            guard case .produce(let place, let batch, let id) = request else { return nil }
            transactionalID = id
            return Partition(index: place.partition, records: RecordsPayload([batch]))
        }
        self.init(
            transactionalID: transactionalID,
            acks: -1,
            timeoutMs: 10_000,
            topics: topics.map { Topic(name: $0, partitions: $1) }
        )
    }
}

extension ProduceResponse {
    func answers(to requests: [StreamsRequest]) throws(Violation) -> [StreamsAnswer] {
        try requests.answers { place in
            topics.first { $0.name == place.topic }?.partitions
                .first { $0.index == place.partition }.map { .produced($0) }
        }
    }
}

extension FetchRequest {
    init(_ requests: [StreamsRequest], maxWaitMs: Int32, epoch: (TopicPartition) -> Int32) {
        var isolation = Isolation.readUncommitted
        let topics = requests.byTopic { request -> Partition? in
            guard case .fetch(let fetch) = request else { return nil }
            isolation = fetch.isolation
            return Partition(
                index: fetch.place.partition,
                currentLeaderEpoch: epoch(fetch.place),
                fetchOffset: fetch.offset.number,
                partitionMaxBytes: fetch.bytesMax
            )
        }
        self.init(
            // Followers serve the replica ID of debugging tools.
            replicaID: requests[0].isFollowerFetch ? -2 : -1,
            maxWaitMs: maxWaitMs,
            minBytes: 1,
            maxBytes: 1 << 20,
            isolationLevel: isolation == .readCommitted ? 1 : 0,
            topics: topics.map { Topic(name: $0, partitions: $1) }
        )
    }
}

extension FetchResponse {
    func answers(to requests: [StreamsRequest]) throws(Violation) -> [StreamsAnswer] {
        let isEmpty = topics.flatMap(\.partitions).allSatisfy { $0.records?.count ?? 0 == 0 }
        return try requests.answers { place in
            topics.first { $0.name == place.topic }?.partitions
                .first { $0.index == place.partition }.map {
                    .fetched($0, isResponseEmpty: isEmpty)
                }
        }
    }
}
