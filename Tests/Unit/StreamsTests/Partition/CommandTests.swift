import MartletModel
import MartletStreams
import Testing

/// What goes through the log, as bytes.
struct CommandTests {
    static let commands: [PartitionCommand] = [
        .appendGuarded(batch: batch(2), lastMarker: nil),
        .appendGuarded(batch: batch(), lastMarker: Offset(77)),
        .writeMarker(marker(.commit, producer: 1 << 40, epoch: .max, coordinator: 3)),
        .writeMarker(marker(.abort, isEpochOwn: true)),
        .deleteRecords(before: Offset(-1)),
        .deleteRecords(before: Offset(1 << 50)),
        .configure(PartitionConfiguration(producerExpirationMilliseconds: 7)),
        .compact(before: Offset(1 << 40), tombstoneMilliseconds: 86_400_000),
        .skip(to: Offset(1 << 45)),
    ]

    @Test(arguments: commands)
    func aCommandIsReadAsItWasWritten(_ command: PartitionCommand) throws {
        #expect(try PartitionCommand(decoding: command.encoded) == command)
    }

    @Test(arguments: commands)
    func aCommandCutShortIsRefused(_ command: PartitionCommand) {
        // A batch may have any length: there only the head can be missed.
        var count = command.encoded.count
        if case .appendGuarded = command { count = 9 }
        for length in 0..<count {
            #expect(throws: DecodeError.self) {
                try PartitionCommand(decoding: command.encoded[0..<length])
            }
        }
    }

    @Test func whatCannotBeIsRefused() {
        for bytes in [[0], [5], [4] + [UInt8](repeating: 0, count: 8), [3, 0]] as [[UInt8]] {
            #expect(throws: DecodeError.self) { try PartitionCommand(decoding: ByteSlice(bytes)) }
        }
        let longer = PartitionCommand.deleteRecords(before: .zero).encoded.array + [0]
        #expect(throws: DecodeError.self) { try PartitionCommand(decoding: ByteSlice(longer)) }
    }

    @Test func aJumpKeepsItsBytes() throws {
        let (start, end): ([UInt8], [UInt8]) = (
            [1, 0, 0, 0, 0, 0, 0, 0], [0, 0, 0, 0, 0, 32, 0, 0]
        )
        #expect(try PartitionCommand(decoding: ByteSlice([6] + end)) == .skip(to: Offset(1 << 45)))
        let jump = try ImportCommand(decoding: ByteSlice([2] + start + end))
        #expect(jump.isJump && jump == .write(offsets: Offset(1)..<Offset(1 << 45), batches: []))
    }

    @Test func aRenameCountKeepsItsBytes() {
        var renamed = PartitionConfiguration(producerExpirationMilliseconds: 9)
        renamed.renameCount = 2
        let stored: [UInt8] = [
            0xf2, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff,
            2, 0, 0, 0, 0, 0, 0, 0,
            9, 0, 0, 0, 0, 0, 0, 0,
        ]
        #expect(Array(PartitionCommand.configure(renamed).encoded.array.suffix(24)) == stored)
        renamed.renamedAt = Offset(5)
        let position: [UInt8] = [
            0xf0, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff,
            5, 0, 0, 0, 0, 0, 0, 0,
        ]
        let bytes = PartitionCommand.configure(renamed).encoded
        #expect(Array(bytes.array.suffix(40)) == position + stored)
        #expect((try? PartitionCommand(decoding: bytes))?.encoded == bytes)
    }

    /// Each batch is a sequence number, a timestamp, and the offset that it must get.
    @Test(
        arguments: [
            [(1, 1_000, 1), (2, 1_000, 2), (0, 1_000, 0)],
            [(0, 2_000, 2), (0, 2_000, 2), (1, 1_000, 3)],
            [(1, 2_000, 1), (2, 2_000, 2)],
            [(40, 2_000, 2), (41, 2_000, 3)],
        ] as [[(Int32, Int64, Int64)]]
    )
    func aRenameKeepsRetriesApartFromNewSequences(batches: [(Int32, Int64, Int64)]) throws {
        var (partition, renamed) = (Partition(), PartitionConfiguration())
        (renamed.renameCount, renamed.renamedAt) = (2, .zero)
        for sequence: Int32 in 0...1 { try partition.take(sequenced(sequence)) }
        for (sequence, timestamp, offset) in batches {
            _ = partition.apply(.configure(renamed), epoch: LeaderEpoch(1), at: .zero)
            let bytes = batch(
                timestamp: timestamp,
                producer: ProducerID(7),
                epoch: ProducerEpoch(0),
                sequence: sequence
            )
            #expect(try partition.take(bytes) == offset)
        }
        #expect(partition.refusal(of: sequenced(90)) != nil)
    }

    @Test func aSequenceIsUnknownFromARenameUntilANewBatch() throws {
        var (partition, renamed) = (Partition(), PartitionConfiguration())
        (renamed.renameCount, renamed.renamedAt) = (2, .zero)
        try partition.take(sequenced(0))
        #expect(partition.knowsSequence(of: ProducerID(7), at: .zero))
        _ = partition.apply(.configure(renamed), epoch: LeaderEpoch(1), at: .zero)
        for sequence: Int32 in 0...1 {
            #expect(!partition.knowsSequence(of: ProducerID(7), at: .zero))
            let header = try RecordBatch(sequenced(sequence)).header
            #expect(partition.startsSequence(with: header) == (sequence == 1))
            try partition.take(sequenced(sequence))
        }
        #expect(partition.knowsSequence(of: ProducerID(7), at: .zero))
        #expect(try partition.take(sequenced(0)) == 0)
    }

    @Test(arguments: [(599_999, true), (600_000, false)] as [(Int64, Bool)])
    func aSequenceIsUnknownIfTheNextBatchExpiresIt(time: Int64, isKnown: Bool) throws {
        var partition = Partition(PartitionConfiguration(producerExpirationMilliseconds: 1_000))
        try partition.take(sequenced(0))
        #expect(partition.knowsSequence(of: ProducerID(7), at: GroupTime(time)) == isKnown)
        _ = partition.append(sequenced(2), epoch: LeaderEpoch(1), at: GroupTime(time))
        #expect(partition.highWatermark == Offset(isKnown ? 1 : 2))
    }

    @Test func aRenameBelowLevel16ForgetsSequencesOnce() throws {
        var (partition, renamed) = (Partition(), PartitionConfiguration())
        renamed.renameCount = 2
        try partition.take(sequenced(0))
        for configuration in [renamed, PartitionConfiguration(), renamed] {
            let bytes = PartitionCommand.configure(configuration).encoded
            _ = partition.apply(try .init(decoding: bytes), epoch: LeaderEpoch(1), at: .zero)
            _ = partition.append(sequenced(0), epoch: LeaderEpoch(1), at: .zero)
            #expect(partition.highWatermark == Offset(2))
        }
    }

    @Test func aConfigurationCounts() throws {
        var partition = Partition()
        let configuration = PartitionConfiguration(producerExpirationMilliseconds: 1_000)
        #expect(
            partition.apply(.configure(configuration), epoch: LeaderEpoch(1), at: .zero)
                == .success(.configured)
        )
        try partition.take(sequenced(0), at: 0)
        try partition.take(batch(), at: 600_000)
        #expect(partition.producer(ProducerID(7)) == nil)
    }
}
