import MartletCheckers
import MartletModel
import MartletStreams
import Testing

/// A share group's progress against a model that keeps one state per offset.
@Suite struct SharePartitionTests {
    private enum State: Equatable {
        case available
        case locked(ByteSlice, until: Int64)
        case deadLetter
        case finished
    }

    private struct Model {
        var records: [(state: State, count: Int16)] = Array(repeating: (.available, 0), count: 60)
        var rules = ShareRules()

        private var limit: Int16 { rules.deliveryLimit ?? .max }

        mutating func release(where isReleased: (ByteSlice, _ until: Int64) -> Bool) {
            for (index, record) in records.enumerated() {
                guard case .locked(let member, let until) = record.state, isReleased(member, until)
                else { continue }
                records[index].state =
                    record.count >= limit ? .deadLetter : .available
            }
        }

        mutating func changeLeader() {
            for (index, record) in records.enumerated() {
                guard case .locked = record.state else { continue }
                records[index] = (.available, min(record.count, limit - 1))
            }
        }

        /// Returns false, and changes nothing, unless the member holds every record.
        mutating func acknowledge(
            _ offsets: Range<Int>,
            _ kind: ShareAcknowledgement.Kind,
            by member: ByteSlice,
            at time: Int64
        ) -> Bool {
            let held = offsets.filter {
                if case .locked(member, _) = records[$0].state { true } else { false }
            }
            guard kind == .gap || held.count == offsets.count else { return false }
            for index in held {
                let isLast = records[index].count >= limit
                records[index].state =
                    switch kind {
                    case .gap, .accept: .finished
                    case .release: isLast ? .deadLetter : .available
                    case .reject: .deadLetter
                    case .renew: .locked(member, until: time + Int64(rules.lockMilliseconds))
                    }
            }
            return true
        }
    }

    private struct Run {
        var partition = Partition()
        var (epoch, time) = (LeaderEpoch(1), Int64(0))

        init() throws {
            for _ in 0..<12 { try partition.take(batch(5)) }
            _ = try apply(.initialize(.zero, stamp: 5)).get()
        }

        var share: SharePartition {
            get throws { try #require(partition.share(of: "g", at: GroupTime(time), epoch: epoch)) }
        }

        /// Every command goes through its encoding.
        @discardableResult
        mutating func apply(
            _ action: ShareCommand.Action
        ) throws -> Result<ShareOutcome, ShareRefusal> {
            let command = try ShareCommand(
                decoding: ShareCommand(group: "g", epoch: epoch, action).encoded
            )
            return partition.apply(sharing: command, epoch: epoch, at: GroupTime(time))
        }

        mutating func restoreFromSnapshot() throws {
            var (chunks, assembler) = (PartitionChunks(partition), PartitionAssembler())
            while let chunk = chunks.next() { try assembler.receive(chunk) }
            partition = try assembler.finished()
        }

        mutating func acquire(
            _ count: Int64,
            for member: ByteSlice,
            _ rules: ShareRules
        ) throws -> [Int] {
            let budget = ShareBudget(recordsMax: count, bytesMax: .max, isExact: true)
            let offer = ShareOffer(from: try share, before: partition.highWatermark, rules, budget)
            {
                partition.batchInMemory(from: $0).map { ($0, true) }
            }
            return try apply(.acquire(member: member, offer.spans, rules)).get().acquired.flatMap {
                Int($0.offsets.lowerBound.number)..<Int($0.offsets.upperBound.number)
            }
        }

        func expectEqual(to model: Model) throws {
            let share = try share
            for (index, expected) in model.records.enumerated() {
                let offset = Offset(Int64(index))
                let range = share.ranges.first { $0.offsets.contains(offset) }
                let state: State =
                    switch range?.state {
                    case .acquired(let lock): .locked(lock.member, until: lock.deadline.number)
                    case .deadLetter: .deadLetter
                    case .available: .available
                    case nil: offset < share.endOffset ? .finished : .available
                    }
                try #require(state == expected.state, "offset \(index)")
                try #require(state == .finished || range?.deliveryCount ?? 0 == expected.count)
            }
            try #require(share.unfinishedCount <= model.rules.locksMax)
        }
    }

    @Test(arguments: 0..<12) func followsTheModel(seed: Int) throws {
        var (random, model, run) = (SeededGenerator(seed: seed), Model(), try Run())
        model.rules.lockMilliseconds = 200
        model.rules.deliveryLimit = Int16.random(in: 1...4, using: &random)
        model.rules.locksMax = .random(in: 5...40, using: &random)
        for _ in 0..<150 {
            run.time += .random(in: 0...20, using: &random)
            model.release { $1 <= run.time }
            try run.apply(.expire)
            try step(&run, &model, &random)
            try run.expectEqual(to: model)
        }
    }

    private func step(
        _ run: inout Run,
        _ model: inout Model,
        _ random: inout SeededGenerator
    ) throws {
        let member: ByteSlice = Bool.random(using: &random) ? "a" : "b"
        let first = min(
            59,
            Int(try run.share.startOffset.number) + .random(in: 0...8, using: &random)
        )
        let indexes = first..<min(60, first + .random(in: 1...3, using: &random))
        let offsets = Offset(Int64(indexes.lowerBound))..<Offset(Int64(indexes.upperBound))
        switch Int.random(in: 0..<20, using: &random) {
        case 0..<5:
            let isPossible = try run.share.availableCount(before: Offset(60), model.rules) > 0
            let available = model.records.indices.filter { model.records[$0].state == .available }
            let acquired = try run.acquire(
                .random(in: 1...8, using: &random),
                for: member,
                model.rules
            )
            try #require(
                acquired == Array(available.prefix(acquired.count))
                    && acquired.isEmpty != isPossible
            )
            for index in acquired {
                model.records[index] = (
                    .locked(member, until: run.time + 200), model.records[index].count + 1
                )
            }
        case 5:
            try run.apply(.releaseAll(member: member))
            model.release { holder, _ in holder == member }
        case 6:
            run.epoch = run.epoch.next
            model.changeLeader()
        case 7: try run.restoreFromSnapshot()
        case 8..<11:
            try run.apply(.archive([offsets]))
            for index in indexes where model.records[index].state == .deadLetter {
                model.records[index].state = .finished
            }
        default:
            let kind = try #require(
                ShareAcknowledgement.Kind.allCases.randomElement(using: &random)
            )
            let result = try run.apply(
                .acknowledge(
                    member: member,
                    [ShareAcknowledgement(offsets, kind)],
                    lockMilliseconds: 200
                )
            )
            let isHeld = model.acknowledge(indexes, kind, by: member, at: run.time)
            try #require((result != .failure(.notAcquired)) == isHeld)
        }
    }

    @Test func lateCommandsAreRefused() throws {
        var run = try Run()
        let forwarded = ShareCommand(group: "g", epoch: LeaderEpoch(0), .delete(stamp: 9))
        #expect(
            run.partition.apply(sharing: forwarded, epoch: run.epoch, at: .zero)
                == .failure(.leaderChanged)
        )
        #expect(try run.apply(.delete(stamp: 4)) == .failure(.outdated))
        try run.apply(.reset(Offset(7), stamp: 6))
        #expect(try run.acquire(2, for: "a", ShareRules()) == [7, 8])
        // A repeated reset does not take the locks away.
        try run.apply(.reset(Offset(7), stamp: 6))
        #expect(try run.apply(.reset(.zero, stamp: 5)) == .failure(.outdated))
        #expect(try run.share.acquiredCount == 2)
    }

    @Test(arguments: [Int64(59), 60])
    func onlyAGroupThatHasReachedAGapCrossesIt(acquired: Int64) throws {
        var run = try Run()
        _ = try run.acquire(acquired, for: "a", ShareRules())
        let end = Offset(1 << 45)
        _ = try run.partition.apply(.skip(to: end), epoch: run.epoch, at: .zero).get()
        try run.restoreFromSnapshot()
        #expect(try run.share.startOffset == .zero)
        #expect(try run.share.lag(before: end) == (acquired == 60 ? 60 : end.number))
    }

    /// Snapshots on disk have these bytes.
    @Test func theSnapshotFormatIsStable() throws {
        var run = try Run()
        _ = try run.acquire(3, for: "a", ShareRules())
        let decisions = [
            ShareAcknowledgement(Offset(0)..<Offset(1), .release),
            ShareAcknowledgement(Offset(1)..<Offset(2), .reject),
        ]
        try run.apply(.acknowledge(member: "a", decisions, lockMilliseconds: 1))
        var chunks = PartitionChunks(run.partition)
        let chunk = AnyIterator { chunks.next() }.first {
            $0[0] == PartitionChunkKind.shareGroup.rawValue
        }
        let expected: [[UInt8]] = [
            [24, 1, 0x67, 3, 5, 1, 0, 0, 0, 3], [0, 1, 1, 0, 1], [0, 1, 1, 0, 4],
            [0, 1, 1, 0, 2, 1, 0x61, 0x30, 0x75, 0, 0, 0, 0, 0, 0],
        ]
        #expect(chunk?.array == Array(expected.joined()))
    }
}
