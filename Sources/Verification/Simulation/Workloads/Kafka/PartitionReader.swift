internal import Checkers
internal import Model
internal import Streams

/// Reads every partition from its beginning to its end, as a consumer without a group does.
///
/// Now and then it begins again, in the midst of a batch too, and deletes what it has read.
struct PartitionReader: StreamsClient {
    private struct Position {
        var offset = Offset.zero

        /// The latest leader's that it has heard of.
        var epoch = Term.zero

        /// What it was told last.
        var ends = PartitionEnds.none
    }

    private let isolation: Isolation
    private let deletes: Bool

    /// Of a thousand fetches, how many are to whoever has a replica.
    private let nearPermille: Int
    private var positions: [Position] = []
    private var call: (request: UInt64, partition: Int)?

    /// Once everything is healed it reads all that is left of a compacted topic.
    private var hasBegunAgain = false

    init(_ isolation: Isolation, deletes: Bool, nearPermille: Int) {
        self.isolation = isolation
        self.deletes = deletes
        self.nearPermille = nearPermille
    }

    mutating func wake(_ world: inout StreamsWorld) throws(Violation) {
        guard call == nil, !world.partitions.isEmpty else { return }
        while positions.count < world.partitions.count { positions.append(Position()) }
        if world.isCalm, world.keys > 0, !hasBegunAgain {
            hasBegunAgain = true
            for place in positions.indices { positions[place].offset = .zero }
        }
        let place = nextPartition(&world)
        if !world.isCalm, world.random.happens(permille: 20) { goBack(place, &world) }
        if deletes, !world.isCalm, world.random.happens(permille: 10) {
            let offset = Offset(Int64(world.random.below(Int(positions[place].offset.number) + 1)))
            _ = world.ask(.change(partition: place, .deleteRecords(before: offset)))
        }
        var fetch = FetchCall(
            partition: place,
            offset: positions[place].offset,
            epoch: positions[place].epoch,
            isolation: isolation,
            bytesMax: world.random.pick([1, 300, 10_000])
        )
        if nearPermille > 0, !world.isCalm {
            fetch.isNear = world.random.happens(permille: nearPermille)
        }
        call = (world.ask(.fetch(fetch)), place)
    }

    /// Any; once everything is healed one that it has not read to its end.
    private func nextPartition(_ world: inout StreamsWorld) -> Int {
        guard world.isCalm else { return world.random.below(positions.count) }
        let unread = positions.indices.first {
            positions[$0].offset < world.partitions[$0].log.endOffset
        }
        return unread ?? world.random.below(positions.count)
    }

    private mutating func goBack(_ place: Int, _ world: inout StreamsWorld) {
        world.marks.append(.readerWentBack)
        let offset = Int(positions[place].offset.number)
        let isFromStart = world.keys > 0 && world.random.happens(permille: 500)
        positions[place].offset =
            isFromStart ? .zero : Offset(Int64(world.random.below(offset + 1)))
    }

    mutating func hear(
        _ answer: StreamsAnswer,
        to number: UInt64,
        _ world: inout StreamsWorld
    ) throws(Violation) {
        guard let call, number == call.request else { return }
        self.call = nil
        guard case .fetched(let answer) = answer else { return }
        let place = call.partition
        let log = world.partitions[place].log
        positions[place].epoch = max(positions[place].epoch, answer.term)
        try log.checkEnds(answer.ends, after: positions[place].ends)
        positions[place].ends = answer.ends
        guard let batches = answer.batches else {
            // What is not out of range at the end is at the beginning: it was deleted.
            world.marks.append(.recordsDeleted)
            return positions[place].offset = max(positions[place].offset, answer.logStart)
        }
        let end = answer.ends.end(for: isolation)
        if batches.isEmpty { try log.checkNothing(upTo: end, for: positions[place].offset) }
        var found: [ObservedBatch] = []
        for stored in batches { found.append(try ObservedBatch(observing: stored)) }
        let bounds = world.partitions[place].compactionBounds(at: world.now)
        let goneCount = try log.checkRead(found, for: positions[place].offset, bounds)
        if goneCount > 0 { world.marks.append(.compactedRecordsSkipped) }
        var aborted = AbortedFilter(answer.aborted)
        for batch in found {
            positions[place].offset = batch.lastOffset.next
            if isolation == .readCommitted { try log.checkVisible(batch, aborted.lets(batch)) }
        }
        // Where it has read the partition does not end, either.
        let highWatermark = max(positions[place].ends.highWatermark, positions[place].offset)
        positions[place].ends.highWatermark = highWatermark
    }

    func unfinished(in world: StreamsWorld) -> String? {
        guard positions.count == world.partitions.count, world.keys == 0 || hasBegunAgain else {
            return "a reader has read nothing"
        }
        for (position, partition) in zip(positions, world.partitions)
        where position.offset < partition.log.endOffset {
            return "a reader (\(isolation)) of \(partition.log.name) is at \(position.offset) of "
                + "\(partition.log.endOffset)"
        }
        return nil
    }
}

extension PartitionEnds {
    /// Behind the last offset that a reader may see.
    fileprivate func end(for isolation: Isolation) -> Offset {
        switch isolation {
        case .readUncommitted: highWatermark
        case .readCommitted: lastStableOffset
        }
    }
}

/// What Kafka's consumers do with the list of aborted transactions that comes with records.
private struct AbortedFilter {
    /// By first offset.
    private var coming: [AbortedTransaction]
    private var aborted: [ProducerID] = []

    init(_ transactions: [AbortedTransaction]) {
        coming = transactions.sorted { $0.firstOffset > $1.firstOffset }
    }

    /// Whether a reader of what is committed sees the batch; they come in the log's order.
    mutating func lets(_ batch: ObservedBatch) -> Bool {
        while let next = coming.last, next.firstOffset <= batch.lastOffset {
            coming.removeLast()
            aborted.append(next.producerID)
        }
        if case .marker(isCommitted: false) = batch.content {
            aborted.removeAll { $0 == batch.producer }
        }
        return !aborted.contains(batch.producer)
    }
}
