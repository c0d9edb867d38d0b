internal import MartletCheckers
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// Reads every partition from its beginning to its end, as a consumer without a group does.
///
/// Now and then it begins again, in the midst of a batch too, and deletes what it has read.
struct PartitionReader: StreamsClient {
    private struct Position {
        var offset = Offset.zero

        /// The fetch in progress.
        var request: UInt64?

        /// What it was told last.
        var ends = PartitionEnds.none
    }

    private let isolation: Isolation
    private let deletes: Bool

    /// Of a thousand fetches, how many are to whoever has a replica.
    private let nearPermille: Int
    private var positions: [Position] = []
    /// `StreamsWorld.diskReads` when the current request was sent.
    private var diskReadsBefore = 0

    /// The partitions of the current request, by their index in `positions`.
    private var requested: [(index: Int, offset: Offset)] = []

    /// Once everything is healed it reads all that is left of a compacted topic.
    private var hasBegunAgain = false

    init(_ isolation: Isolation, deletes: Bool, nearPermille: Int) {
        self.isolation = isolation
        self.deletes = deletes
        self.nearPermille = nearPermille
    }

    mutating func wake(_ world: inout StreamsWorld) throws(Violation) {
        guard positions.allSatisfy({ $0.request == nil }) else { return }
        while positions.count < world.allPartitions.count { positions.append(Position()) }
        if world.isCalm, world.keys > 0, !hasBegunAgain {
            hasBegunAgain = true
            for place in positions.indices { positions[place].offset = .zero }
        }
        let place = nextPartition(&world)
        if !world.isCalm, world.random.happens(permille: 20) { goBack(place, &world) }
        if deletes, !world.isCalm, world.random.happens(permille: 30) {
            let offset = Offset(Int64(world.random.below(Int(positions[place].offset.number) + 1)))
            let partition = world.allPartitions[place]
            partition.requestedStart = max(partition.requestedStart, offset)
            _ = world.ask(.deleteRecords(partition.place, before: offset))
        }
        diskReadsBefore = world.diskReads
        let isFromFollower = !world.isCalm && world.random.happens(permille: nearPermille)
        // Half of the requests name other partitions too, which may be on other shards.
        let others =
            world.random.happens(permille: 500) ? positions.indices.filter { $0 != place } : []
        requested = ([place] + others).map { ($0, positions[$0].offset) }
        for (index, _) in requested {
            let fetch = FetchCall(
                place: world.allPartitions[index].place,
                offset: positions[index].offset,
                isolation: isolation,
                bytesMax: world.random.pick([1, 300, 10_000]),
                isFromFollower: isFromFollower
            )
            positions[index].request = world.ask(.fetch(fetch))
        }
    }

    /// Any; once everything is healed one that it has not read to its end.
    private func nextPartition(_ world: inout StreamsWorld) -> Int {
        guard world.isCalm else { return world.random.below(positions.count) }
        let unread = positions.indices.first {
            positions[$0].offset < world.allPartitions[$0].log.endOffset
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
        guard let place = positions.firstIndex(where: { $0.request == number }) else { return }
        positions[place].request = nil
        guard case .fetched(let answer, let isResponseEmpty) = answer, !answer.errorCode.isRetriable
        else { return }
        let log = world.allPartitions[place].log
        guard answer.errorCode == .none || answer.errorCode == .offsetOutOfRange else {
            throw Violation(
                .wireProtocol,
                "a fetch from \(log.name) fails with \(answer.errorCode)"
            )
        }
        let ends = PartitionEnds(
            highWatermark: Offset(answer.highWatermark),
            lastStableOffset: Offset(answer.lastStableOffset)
        )
        try log.checkEnds(ends, after: positions[place].ends)
        positions[place].ends = ends
        guard answer.errorCode == .none else {
            // The offset is not beyond the end, so its records were deleted.
            world.marks.append(.recordsDeleted)
            return positions[place].offset = max(
                positions[place].offset,
                Offset(answer.logStartOffset)
            )
        }
        // A read from the disk or the object store may fail or be rejected. While it lasts, the request's
        // other partitions may get records that are not in memory. The consumer then fetches again.
        let isRemote = requested.contains { [partitions = world.allPartitions] in
            $0.offset < partitions[$0.index].remote.localStart
                || partitions[$0.index].isLossAccepted
        }
        if isResponseEmpty, world.diskReads == diskReadsBefore, !isRemote {
            try log.checkNothing(upTo: ends.end(for: isolation), for: positions[place].offset)
        }
        let found = try ObservedBatch.all(in: answer.records?.joined ?? .empty)
        let bounds = world.allPartitions[place].compactionBounds(at: world.now)
        let goneCount = try log.checkRead(found, for: positions[place].offset, bounds)
        if goneCount > 0 { world.marks.append(.compactedRecordsSkipped) }
        var aborted = AbortedFilter(answer.abortedTransactions ?? [])
        for batch in found {
            positions[place].offset = batch.lastOffset.next
            if isolation == .readCommitted { try log.checkVisible(batch, aborted.lets(batch)) }
        }
        // Where it has read the partition does not end, either.
        let highWatermark = max(positions[place].ends.highWatermark, positions[place].offset)
        positions[place].ends.highWatermark = highWatermark
    }

    func unfinished(in world: StreamsWorld) -> String? {
        guard positions.count == world.allPartitions.count, world.keys == 0 || hasBegunAgain else {
            return "a reader has read nothing"
        }
        for (position, partition) in zip(positions, world.allPartitions)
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
    private var coming: [FetchResponse.AbortedTransaction]
    private var aborted: [ProducerID] = []

    init(_ transactions: [FetchResponse.AbortedTransaction]) {
        coming = transactions.sorted { $0.firstOffset > $1.firstOffset }
    }

    /// Whether a reader of what is committed sees the batch; they come in the log's order.
    mutating func lets(_ batch: ObservedBatch) -> Bool {
        while let next = coming.last, next.firstOffset <= batch.lastOffset.number {
            coming.removeLast()
            aborted.append(ProducerID(next.producerID))
        }
        if case .marker(isCommitted: false) = batch.content {
            aborted.removeAll { $0 == batch.producer }
        }
        return !aborted.contains(batch.producer)
    }
}
