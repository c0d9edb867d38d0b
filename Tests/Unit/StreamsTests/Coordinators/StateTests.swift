import MartletCheckers
import MartletModel
import Testing

@testable import MartletStreams

@Suite struct CoordinatorStateTests {
    /// As each step was written before one could leave the topics out.
    @Test func anOldStepSaysItsTopics() throws {
        var topics = ByteWriter()
        topics.lengthPrefixed("u")
        topics.lengthPrefixed("U")
        topics.integer(Int32(2))
        var writer = ByteWriter()
        writer.byte(13)
        writer.lengthPrefixed("consumers")
        writer.byte(0)
        for epoch: Int32 in [7, 6] { writer.integer(epoch) }
        writer.list([topics.slice]) { $0.slice($1) }
        writer.list(["b" as ByteSlice]) { $0.lengthPrefixed($1) }
        writer.list([] as [ByteSlice]) { $0.lengthPrefixed($1) }
        var state = CoordinatorState()
        state.apply(
            .changeConsumers(group: "consumers", CoordinatorSamples.consumers),
            at: GroupTime(1)
        )
        state.apply(try CoordinatorCommand(decoding: writer.slice), at: GroupTime(2))
        let record = try #require(state.group("consumers")?.consumers)
        #expect(record.epoch == 7)
        #expect(record.topics == [CatalogTopic(name: "u", id: "U", partitionCount: 2)])
        #expect(record.memberIDs == ["a"])
    }

    @Test(arguments: CoordinatorSamples.commands)
    func aCommandComesBackFromItsBytes(_ command: CoordinatorCommand) throws {
        #expect(try CoordinatorCommand(decoding: command.bytes) == command)
    }

    @Test(arguments: CoordinatorSamples.commands)
    func aCommandThatIsCutShortIsRefused(_ command: CoordinatorCommand) {
        let bytes = command.bytes
        for count in 0..<bytes.count {
            #expect(throws: DecodeError.self) {
                try CoordinatorCommand(decoding: bytes[0..<count])
            }
        }
        var writer = ByteWriter()
        writer.slice(bytes)
        writer.byte(0)
        #expect(throws: DecodeError.self) { try CoordinatorCommand(decoding: writer.slice) }
    }

    /// Whatever the bytes say, they are a command or an error, and a command can be applied.
    @Test func garbageIsNoDanger() {
        var random = SeededGenerator(seed: 5)
        let filled = Self.filledState()
        var taken = 0
        for round in 0..<20_000 {
            var bytes = CoordinatorSamples.commands[round % CoordinatorSamples.commands.count].bytes
                .array
            for _ in 0...(round % 3) where !bytes.isEmpty {
                bytes[Int(random.next() % UInt64(bytes.count))] = UInt8(random.next() & 0xff)
            }
            guard let command = try? CoordinatorCommand(decoding: ByteSlice(bytes)) else {
                continue
            }
            taken += 1
            var state = filled
            state.apply(command, at: GroupTime(Int64(round)))
            _ = GroupCoordinator(term: Term(1), state: state, now: state.time)
            var transactions = TransactionCoordinator(term: Term(1), state: state, now: state.time)
            _ = transactions.passTime(state: state, now: state.time, wallTime: 0)
        }
        #expect(taken > 1_000)
    }

    @Test func aListThatPromisesMoreThanThereIsTakesNoMemory() {
        var writer = ByteWriter()
        writer.byte(3)
        writer.varint(1 << 60)
        #expect(throws: DecodeError.self) { try CoordinatorCommand(decoding: writer.slice) }
    }

    static func filledState() -> CoordinatorState {
        var state = CoordinatorState()
        let commands = CoordinatorSamples.commands
        for command in commands.prefix(3) { state.apply(command, at: GroupTime(5)) }
        for command in commands[6..<11] { state.apply(command, at: GroupTime(6)) }
        for partition in 0..<100 as Range<Int32> {
            let commit = OffsetCommit(
                place: TopicPartition(topic: ByteSlice("t\(partition % 7)"), partition: partition),
                offset: Offset(Int64(partition)),
                metadata: ByteSlice([UInt8](repeating: 1, count: 30_000 % 4_097))
            )
            state.apply(.commitOffsets(group: "many", [commit]), at: GroupTime(9))
        }
        return state
    }

    @Test func aStateComesBackFromItsChunks() throws {
        let state = Self.filledState()
        var assembler = CoordinatorAssembler()
        #expect(assembler.state == nil)
        for chunk in CoordinatorSamples.chunks(of: state) { try assembler.receive(chunk) }
        #expect(assembler.state == state)
        var empty = CoordinatorAssembler()
        for chunk in CoordinatorSamples.chunks(of: CoordinatorState()) { try empty.receive(chunk) }
        #expect(empty.state == CoordinatorState())
    }

    @Test func aStateHasEverythingInItsChunks() {
        let state = Self.filledState()
        #expect(state.transactionCount == 1)
        #expect(state.producersTaken == 1_000)
        #expect(state.ended(ProducerID(8)) != nil)
        #expect(state.group("g")?.pendingProducers == [ProducerID(9)])
        #expect(state.groupCount == 4)
        #expect(Set(CoordinatorSamples.chunks(of: state).map { $0[0] }) == [1, 2, 4, 5, 6, 7])
    }

    @Test func aLargeGroupIsCutIntoChunks() throws {
        var state = CoordinatorState()
        let note = ByteSlice(
            [UInt8](repeating: 65, count: CoordinatorLimits.offsetMetadataBytesMax)
        )
        for partition in 0..<1_000 as Range<Int32> {
            let place = TopicPartition(topic: "t", partition: partition)
            let commit = OffsetCommit(place: place, offset: Offset(1), metadata: note)
            state.apply(.commitOffsets(group: "g", [commit]), at: GroupTime(1))
        }
        let chunks = CoordinatorSamples.chunks(of: state)
        #expect(chunks.count > 4)
        #expect(chunks.allSatisfy { $0.count < CoordinatorLimits.snapshotChunkBytesWanted + 8_192 })
        var assembler = CoordinatorAssembler()
        for chunk in chunks { try assembler.receive(chunk) }
        #expect(assembler.state == state)
    }

    @Test func chunksOutOfOrderAreRefused() throws {
        let chunks = CoordinatorSamples.chunks(of: Self.filledState())
        var headless = CoordinatorAssembler()
        #expect(throws: DecodeError.self) { try headless.receive(chunks[1]) }
        var twice = CoordinatorAssembler()
        try twice.receive(chunks[0])
        #expect(throws: DecodeError.self) { try twice.receive(chunks[0]) }
        try twice.receive(chunks[3])
        #expect(throws: DecodeError.self) { try twice.receive(chunks[1]) }
    }

    @Test func chunksOfGarbageAreRefusedOrTaken() {
        var random = SeededGenerator(seed: 6)
        let chunks = CoordinatorSamples.chunks(of: Self.filledState())
        for round in 0..<3_000 {
            var assembler = CoordinatorAssembler()
            for (place, chunk) in chunks.enumerated() {
                var bytes = chunk.array
                if place == round % chunks.count {
                    let at = Int(random.next() % UInt64(min(bytes.count, 200)))
                    bytes[at] = UInt8(random.next() & 0xff)
                }
                guard (try? assembler.receive(ByteSlice(bytes))) != nil else { break }
            }
            _ = assembler.state.map { GroupCoordinator(term: Term(1), state: $0, now: $0.time) }
        }
    }

    @Test func theTimeNeverGoesBack() {
        var state = CoordinatorState()
        state.apply(.advanceTime, at: GroupTime(7))
        state.apply(.advanceTime, at: GroupTime(5))
        #expect(state.time == GroupTime(7))
        #expect(state.applied == 2)
    }

    @Test func aCopyKeepsWhatItWas() {
        var state = Self.filledState()
        let copy = state
        state.apply(.deleteGroups(["g", "many"]), at: GroupTime(10))
        #expect(copy == Self.filledState())
        #expect(state.groupIDs == ["consumers", "h"])
    }

    @Test func deadlinesComeInOrder() {
        var queue = DeadlineQueue()
        var random = SeededGenerator(seed: 1)
        var times: [Int64] = []
        for _ in 0..<500 {
            let time = Int64(random.next() % 100)
            times.append(time)
            queue.insert(ByteSlice("g\(random.next() % 5)"), at: GroupTime(time))
        }
        #expect(queue.pop(at: GroupTime(-1)) == nil)
        var popped: [DeadlineQueue.Deadline] = []
        while let deadline = queue.pop(at: GroupTime(100)) { popped.append(deadline) }
        #expect(popped.map(\.time.number) == times.sorted())
        for (earlier, later) in zip(popped, popped.dropFirst()) {
            #expect((earlier.time, earlier.name) <= (later.time, later.name))
        }
    }
}
