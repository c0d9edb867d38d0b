internal import MartletCheckers
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// A producer that sends each batch until it is acknowledged, several at a time, as Kafka's do.
struct IdempotentProducer: StreamsClient {
    private struct Batch {
        /// How many went to the partition before it.
        let number: Int
        let first: UInt64
        let bytes: ByteSlice

        /// Under way; nil if it is to be sent again.
        var request: UInt64?

        /// Whether all before it were acknowledged when it was sent: it cannot be out of order.
        var isNext = false
        /// The end of the log when it was last sent again.
        var endWhenResent = Offset.zero
    }

    /// What is sent to one partition.
    private struct Lane {
        var sequence: Int32
        var written: UInt64 = 0
        var batches = 0
        var open: [Batch] = []

        /// How many went to the partition since the oldest that is not acknowledged.
        ///
        /// Real clients hear answers in the order of their requests: none goes on beyond a lost one.
        var span: Int { open.first.map { batches - $0.number } ?? 0 }

        /// Whether a batch was acknowledged; until then only the earliest is sent again.
        var isKnown = false
    }

    /// One life of it; after a crash it is another producer.
    private var source: UInt64 = 0
    private var identity: (id: ProducerID, epoch: ProducerEpoch)?
    private var request: UInt64?
    private var lanes: [Lane] = []
    private let inflightMax: Int
    private var batchesLeft: Int
    private var acknowledgedInCalm = 0

    /// More are not remembered by a partition, and real clients have no more in flight.
    init(inflightMax: Int, batches: Int) {
        self.inflightMax = inflightMax
        batchesLeft = batches
    }

    mutating func wake(_ world: inout StreamsWorld) throws(Violation) {
        if !world.isCalm, world.random.happens(permille: 3) { die() }
        guard let identity else {
            guard request == nil else { return }
            let demand = InitProducerIDRequest(transactionalID: nil, transactionTimeoutMs: 1_000)
            request = world.ask(.coordinator(nil, demand))
            return
        }
        // The topic may have grown.
        while lanes.count < world.partitions.count { lanes.append(Lane(sequence: 0)) }
        for place in lanes.indices { sendAgain(place, &world) }
        let place = world.random.below(lanes.count)
        let isWanted = world.isCalm ? acknowledgedInCalm < 2 : batchesLeft > 0
        // Where the circle closes, a forgotten producer cannot be told from a new one.
        let room = lanes[place].isKnown || lanes[place].sequence != 0 ? inflightMax : 1
        guard isWanted, lanes[place].span < room else { return }
        batchesLeft -= 1
        write(place, identity, &world)
    }

    private mutating func die() {
        identity = nil
        request = nil
        lanes = []
    }

    private mutating func sendAgain(_ place: Int, _ world: inout StreamsWorld) {
        for number in lanes[place].open.indices where lanes[place].open[number].request == nil {
            guard number == 0 || lanes[place].isKnown else { return }
            lanes[place].open[number].isNext = number == 0
            lanes[place].open[number].endWhenResent = world.partitions[place].log.endOffset
            lanes[place].open[number].request = world.ask(
                .produce(world.partitions[place].place, lanes[place].open[number].bytes),
                mayRepeat: true
            )
        }
    }

    private mutating func write(
        _ place: Int,
        _ identity: (id: ProducerID, epoch: ProducerEpoch),
        _ world: inout StreamsWorld
    ) {
        let count = world.random.between(1...3)
        let lane = lanes[place]
        let bytes = SimulatedTopic.batch(
            count,
            from: lane.written,
            of: source,
            by: SimulatedTopic.Signature(
                producer: identity.id,
                epoch: identity.epoch,
                sequence: lane.sequence
            ),
            in: &world
        )
        lanes[place].sequence = (lane.sequence &+ Int32(count)) & .max
        lanes[place].written += UInt64(count)
        lanes[place].batches += 1
        // A client never repeats a later batch before the partition knows the producer.
        let mayRepeat = lane.isKnown || lane.open.isEmpty
        let request = world.ask(
            .produce(world.partitions[place].place, bytes),
            mayRepeat: mayRepeat
        )
        lanes[place].open.append(
            Batch(
                number: lane.batches,
                first: lane.written,
                bytes: bytes,
                request: request,
                isNext: lane.open.isEmpty
            )
        )
    }

    mutating func hear(
        _ answer: StreamsAnswer,
        to number: UInt64,
        _ world: inout StreamsWorld
    ) throws(Violation) {
        guard number != request else { return try begin(answer, &world) }
        for place in lanes.indices {
            let found = lanes[place].open.firstIndex { $0.request == number }
            if let found { return try hear(answer, place, found, &world) }
        }
    }

    private mutating func begin(
        _ answer: StreamsAnswer,
        _ world: inout StreamsWorld
    ) throws(Violation) {
        request = nil
        guard case .coordinator(let answer as InitProducerIDResponse, .none) = answer else {
            return
        }
        let (id, epoch) = (ProducerID(answer.producerID), ProducerEpoch(answer.producerEpoch))
        try world.given(id, epoch)
        identity = (id, epoch)
        source = world.newNumber()
        lanes = world.partitions.map { _ in
            // Sequences go in a circle, and nobody lives to see its end.
            Lane(sequence: world.random.pick([0, 0, .max - 4]))
        }
    }

    private mutating func hear(
        _ answer: StreamsAnswer,
        _ place: Int,
        _ number: Int,
        _ world: inout StreamsWorld
    ) throws(Violation) {
        let batch = lanes[place].open[number]
        switch answer {
        case .produced(let result) where result.errorCode == .none:
            let offset = Offset(result.baseOffset)
            try world.partitions[place].log.acknowledged(batch.first, of: source, at: offset)
            lanes[place].open.remove(at: number)
            world.marks.append(
                offset < batch.endWhenResent ? .recordsKnownAlready : .recordsAcknowledged
            )
            lanes[place].isKnown = true
            if world.isCalm { acknowledgedInCalm += 1 }
        case .produced(let result)
        where result.errorCode == .outOfOrderSequenceNumber && !batch.isNext:
            world.marks.append(.recordsOutOfOrder)
            lanes[place].open[number].request = nil
        case .produced(let result) where !result.errorCode.isRetriable:
            throw Violation(
                .recordOrder,
                "record \(batch.first) of source \(source), all before which are acknowledged, is "
                    + "answered with \(result)"
            )
        case .produced, .fetched, .coordinator, .unknown:
            lanes[place].open[number].request = nil
        }
    }

    func unfinished(in world: StreamsWorld) -> String? {
        if acknowledgedInCalm < 2 { return "a producer has not written two batches" }
        return lanes.allSatisfy(\.open.isEmpty) ? nil : "a producer waits for acknowledgements"
    }
}
