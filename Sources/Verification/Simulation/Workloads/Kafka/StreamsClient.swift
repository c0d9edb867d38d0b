internal import MartletCheckers
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// A Kafka application.
///
/// It only decides; `StreamWorkload` carries its calls and their answers.
protocol StreamsClient {
    /// Called repeatedly as time passes.
    mutating func wake(_ world: inout StreamsWorld) throws(Violation)
    mutating func hear(
        _ answer: StreamsAnswer,
        to request: UInt64,
        _ world: inout StreamsWorld
    ) throws(Violation)
    /// What the application must still achieve after the faults have ended, or nil if nothing.
    func unfinished(in world: StreamsWorld) -> String?
}

/// What all applications share: time, randomness, their outgoing calls and the checkers.
struct StreamsWorld {
    var now: UInt64 = 0
    var wallMilliseconds: Int64 = 0
    var random: SeededGenerator
    /// Whether the faults have ended, so that applications finish their work.
    var isCalm = false
    /// How many processes have crashed.
    var deaths = 0
    /// How many reads of records from disk have begun.
    var diskReads = 0
    /// The number of distinct record keys.
    ///
    /// With zero the topics are not compacted.
    let keys: Int
    /// The partitions of both topics, in the order in which they were created.
    private(set) var allPartitions: [ObservedPartition] = []
    /// The partitions of the main topic, by partition index.
    private(set) var partitions: [ObservedPartition] = []
    var transactions = TransactionChecker()
    var group = GroupChecker()
    var offsets = OffsetsChecker()
    var holders = HoldersChecker()
    /// The coverage probes that were reached since the workload last collected them.
    var marks: [CoverageProbe] = []
    /// The producer IDs and epochs that were handed out.
    private var identities: Set<[Int64]> = []
    private var calls: [StreamsCall] = []
    private var lastNumber: UInt64 = 0
    private let timestampSpread: Int?

    init(seed: UInt64, keys: Int, timestampSpread: Int? = nil) {
        self.timestampSpread = timestampSpread
        self.keys = keys
        random = SeededGenerator(seed: seed, subsystem: "streams' clients")
    }

    mutating func update(partitions all: [ObservedPartition]) {
        guard all.count > allPartitions.count else { return }
        allPartitions = all
        partitions = all.filter { $0.place.topic.text == SimulatedTopic.name }
    }

    /// Returns a number that is unique among calls, record sources and commits.
    mutating func newNumber() -> UInt64 {
        lastNumber += 1
        return lastNumber
    }

    mutating func nextTimestamp() -> Int64 {
        guard let timestampSpread else { return 1_000 }
        return wallMilliseconds - Int64(random.below(timestampSpread))
    }

    /// Queues a call and returns its number.
    mutating func ask(_ request: StreamsRequest, mayRepeat: Bool = false) -> UInt64 {
        calls.append(StreamsCall(number: newNumber(), request: request, mayRepeat: mayRepeat))
        return lastNumber
    }

    mutating func ask(_ request: some CoordinatorRequest, group: ByteSlice) -> UInt64 {
        ask(.coordinator(CoordinatorKey(name: group), request))
    }

    mutating func takeCalls() -> [StreamsCall] {
        defer { calls = [] }
        return calls
    }

    /// Checks that no other producer was given the same ID and epoch.
    mutating func given(_ producer: ProducerID, _ epoch: ProducerEpoch) throws(Violation) {
        guard identities.insert([producer.number, Int64(epoch.number)]).inserted else {
            throw Violation(
                .producerIdentity,
                "producer \(producer), epoch \(epoch) was given twice"
            )
        }
    }

    /// Checks fetched offsets, whose partitions are numbered from `base` in the checker.
    mutating func found(
        _ response: OffsetFetchResponse,
        base: Int32,
        since start: UInt64
    ) throws(Violation) {
        guard response.errorCode == .none else { return }
        for found in response.topics.flatMap(\.partitions) where found.errorCode == .none {
            let commit = found.metadata.flatMap { UInt64($0.text) }
            try offsets.found(commit, in: base + found.index, from: start, to: now)
        }
    }
}

extension OffsetCommitRequest {
    /// Commits `number` as both offset and metadata, by which the checker recognizes it.
    init(_ number: UInt64, partition: Int32, group: ByteSlice, member: ByteSlice, generation: Int32)
    {
        let commit = Partition(
            index: partition,
            committedOffset: Int64(number),
            committedMetadata: ByteSlice("\(number)")
        )
        self.init(
            groupID: group,
            generationIDOrMemberEpoch: generation,
            memberID: member,
            topics: [Topic(name: ByteSlice(SimulatedTopic.name), partitions: [commit])]
        )
    }
}

extension OffsetFetchRequest {
    init(group: ByteSlice, partitions: [Int32], requireStable: Bool = false) {
        let topic = Topic(name: ByteSlice(SimulatedTopic.name), partitions: partitions)
        self.init(groupID: group, topics: [topic], requireStable: requireStable)
    }
}
