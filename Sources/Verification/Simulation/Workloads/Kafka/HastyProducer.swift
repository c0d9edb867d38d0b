internal import MartletCheckers
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// A producer for the topic that acknowledges before the disks have synced.
///
/// It sends each batch once.
///
/// It has no producer ID, because a crash that loses records would break its sequence.
struct HastyProducer: StreamsClient {
    private struct Batch {
        let partition: ObservedPartition
        let source: UInt64
        /// How many processes had crashed when it was sent.
        let deaths: Int
    }

    private var open: [UInt64: Batch] = [:]
    private var batchesLeft: Int
    private var acknowledgedInCalm = 0

    init(batches: Int) { batchesLeft = batches }

    mutating func wake(_ world: inout StreamsWorld) {
        let isWanted = world.isCalm ? acknowledgedInCalm < 1 && open.isEmpty : batchesLeft > 0
        let partition = world.allPartitions.first { $0.place.topic.text != SimulatedTopic.name }
        guard isWanted, let partition else { return }
        batchesLeft -= 1
        let source = world.newNumber()
        let bytes = SimulatedTopic.batch(
            world.random.between(1...3),
            from: 0,
            of: source,
            by: SimulatedTopic.Signature(producer: .none, epoch: .none, sequence: -1),
            in: &world
        )
        let request = world.ask(.produce(partition.place, bytes))
        open[request] = Batch(partition: partition, source: source, deaths: world.deaths)
    }

    mutating func hear(
        _ answer: StreamsAnswer,
        to number: UInt64,
        _ world: inout StreamsWorld
    ) throws(Violation) {
        guard let batch = open.removeValue(forKey: number), case .produced(let result) = answer,
            !result.errorCode.isRetriable
        else { return }
        guard result.errorCode == .none else {
            throw Violation(.recordOrder, "records without a sequence are answered with \(result)")
        }
        let offset = Offset(result.baseOffset)
        batch.partition.promise(
            RecordPromise(offset: offset, source: batch.source, deaths: batch.deaths)
        )
        world.marks.append(.recordsPromised)
        if world.isCalm { acknowledgedInCalm += 1 }
    }

    func unfinished(in world: StreamsWorld) -> String? {
        acknowledgedInCalm < 1 ? "the producer of the unsynced topic has not written a batch" : nil
    }
}

/// Records that were acknowledged before they were on a majority's disks.
struct RecordPromise {
    var offset: Offset
    var source: UInt64
    /// How many processes had crashed when they were sent.
    ///
    /// Only a later crash may lose them.
    var deaths: Int
}
