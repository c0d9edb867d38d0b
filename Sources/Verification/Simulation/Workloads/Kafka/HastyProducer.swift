internal import Checkers
internal import Groups
internal import Model
internal import Streams

/// A producer that does not wait for the disks, and sends each batch once.
///
/// It has no identity: should records be lost with those who had them, a sequence would end there.
struct HastyProducer: StreamsClient {
    private struct Batch {
        let partition: Int
        let source: UInt64

        /// How many processes had died when it was sent.
        let deaths: Int
    }

    /// Looked up only.
    private var open: [UInt64: Batch] = [:]
    private var batchesLeft: Int
    private var acknowledgedInCalm = 0

    init(batches: Int) { batchesLeft = batches }

    mutating func wake(_ world: inout StreamsWorld) throws(Violation) {
        let isWanted = world.isCalm ? acknowledgedInCalm < 1 && open.isEmpty : batchesLeft > 0
        guard isWanted else { return }
        batchesLeft -= 1
        let partition = world.random.below(world.partitions.count)
        let source = world.newNumber()
        let bytes = SimulatedTopic.batch(
            world.random.between(1...3),
            from: 0,
            of: source,
            by: SimulatedTopic.Signature(producer: .none, epoch: .none, sequence: -1),
            in: &world
        )
        let request = world.ask(.append(partition: partition, bytes, once: .replicated))
        open[request] = Batch(partition: partition, source: source, deaths: world.deaths)
    }

    mutating func hear(
        _ answer: StreamsAnswer,
        to number: UInt64,
        _ world: inout StreamsWorld
    ) throws(Violation) {
        guard let batch = open.removeValue(forKey: number) else { return }
        guard case .partition(let result) = answer else { return }
        guard case .success(.appended(let appended)) = result else {
            throw Violation(.recordOrder, "records without a sequence are answered with \(result)")
        }
        world.partitions[batch.partition].promise(
            RecordPromise(offset: appended.baseOffset, source: batch.source, deaths: batch.deaths)
        )
        world.marks.append(.recordsPromised)
        if world.isCalm { acknowledgedInCalm += 1 }
    }

    func unfinished(in world: StreamsWorld) -> String? {
        acknowledgedInCalm < 1 ? "a producer that does not wait has not written a batch" : nil
    }
}

/// Records that were acknowledged before they were on a majority's disks.
struct RecordPromise {
    /// Where they are to be.
    var offset: Offset
    var source: UInt64

    /// How many processes had died when they were sent: only further deaths may take them away.
    var deaths: Int
}
