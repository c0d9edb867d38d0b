import MartletModel
import MartletSystemEnvironment
import Testing

@testable import MartletGroups
@testable import MartletStorage
@testable import MartletStreams

@Suite struct PartitionExtremesTests {
    private typealias Command = (kind: CommandKind, body: ByteSlice)

    private static let starts: [Int64] = [
        0, 1 << 60 - 8, 1 << 60 - 1, 1 << 60, 1 << 61 - 2, 1 << 61,
    ]

    @Test(arguments: TestSize.seeds(60))
    func acceptedStateSurvivesRestarts(seed: UInt64) throws {
        let (values, folder) = (ExtremeValues(seed: seed), try SnapshotFolder())
        var (steady, restarting) = (Partition(), PartitionReplica())
        let start = Offset(Self.starts[Int(seed) % Self.starts.count])
        for step in 0..<150 {
            let command =
                try step < 3 ? importStep(step, from: start, values) : command(for: steady, values)
            let time = GroupTime(step < 120 ? Int64(step) : ReplicationLimits.groupTimeMax)
            let expected = steady.apply(command.kind, command.body, in: Term(.max), at: time)
            let result = restarting.partition.apply(
                command.kind,
                command.body,
                in: Term(.max),
                at: time
            )
            try #require(result == expected)
            guard step % 30 == 29 else { continue }
            try restart(&restarting, in: folder)
            let inMemory = try folder.reloaded(PartitionReplica(steady)).partition
            try #require(try listings(of: inMemory) == listings(of: steady))
        }
        #expect(steady.highWatermark >= start)
        // A restore must be able to reach the same end.
        _ = try ImportCommand(decoding: ImportCommand.begin(logStart: steady.highWatermark).encoded)
    }

    @Test func olderCommandKindsStillIgnoreHighOffsets() {
        let offset = Offset(1 << 60 + 1)
        let begin = ImportCommand.begin(logStart: offset).encoded
        let share = ShareCommand(group: "g", epoch: LeaderEpoch(1), .reset(offset, stamp: 1))
            .encoded
        let commands: [Command] = [
            (.importRecords, begin), (.importHighRecords, begin), (.changeShare, share),
            (.changeHighShare, share),
        ]
        var partition = Partition()
        let applied = commands.map {
            partition.apply($0.kind, $0.body, in: Term(1), at: .zero) != nil
        }
        #expect(applied == [false, true, false, true])
    }

    @Test func deletedTransactionsDoNotCountAgainstASnapshot() throws {
        let count = Int64(StreamLimits.transactionsAbortedMax) + 1
        var partition = Partition()
        for number in 0..<count {
            let offsets = Offset(2 * number)...Offset(2 * number + 1)
            partition.aborted.append(
                AbortedTransaction(producerID: ProducerID(1), offsets: offsets)
            )
        }
        let loaded = try SnapshotFolder().reloaded(PartitionReplica(partition)).partition.aborted
            .list.count
        #expect(loaded == count)
    }

    @Test func timestampsCannotUseUpTheSegments() throws {
        let folder = try SnapshotFolder()
        let segments = try open(SegmentManifest(), in: folder)
        for week in Int64(0)..<6 {
            let batch = try RecordBatch(batch(BatchBuilder(), at: week * 604_800_000))
            try segments.append([StoredBatch(batch, at: Offset(week), epoch: .none)])
            if week == 1 { segments.sealed = Array(repeating: segments.sealed[0], count: 10_000) }
        }
        try segments.rest()
        #expect(segments.sealed.count == 10_000)
    }

    @Test func theLargestBatchFitsAnImport() throws {
        let header = try RecordBatch(batch(BatchBuilder(), at: 0)).header
        let payload = [UInt8](
            repeating: 0,
            count: RecordLimits.batchBytesMax - RecordBatchHeader.byteCount
        )
        let largest = try RecordBatch(header.batch(holding: ByteSlice(payload)))
        let write = ImportCommand.write(offsets: .zero..<Offset(1), batches: [largest])
        _ = try RecordBatch(ImportEnvelope.batch(write, source: "backup"))
    }

    private func open(
        _ manifest: SegmentManifest,
        in folder: SnapshotFolder
    ) throws -> Segments<SystemDisk> {
        try Segments(on: folder.disk, in: "groups", of: folder.group, manifest: manifest)
    }

    /// Flushes and compacts the records, reloads the snapshot, and reads every segment.
    private func restart(_ replica: inout PartitionReplica, in folder: SnapshotFolder) throws {
        let segments = try open(replica.segments, in: folder)
        try segments.write(replica.partition, whole: true)
        _ = try segments.compact(replica.partition)
        try segments.rest()
        replica = try folder.reloaded(
            PartitionReplica(replica.partition, segments: segments.manifest)
        )
        let recovered = try open(replica.segments, in: folder)
        for number in replica.segments.segments.indices { _ = try recovered.verify(number) }
        _ = try recovered.reader.latestBatch(from: .zero)
        _ = try recovered.reader.firstBatch(notBefore: .max, from: .zero)
    }

    private func listings(of partition: Partition) throws -> String {
        let queries: [OffsetQuery] = [
            .earliest, .latest, .maxTimestamp, .timestamp(0), .timestamp(.max),
        ]
        let read = try partition.read(
            from: partition.localStartOffset,
            bytesMax: .max,
            isolation: .readCommitted
        )
        let listings: [Any] = [
            queries.map { partition.offset(for: $0, isolation: .readUncommitted) },
            read.batches.map { CRC32C.of($0.stamped) }, read.abortedTransactions,
            partition.activeProducers, partition.openTransactions, partition.remote,
            partition.compaction,
            partition.shareGroupIDs.map { partition.share(of: $0) },
            partition.shareGroupIDs.map {
                partition.share(of: $0)?.lag(before: partition.highWatermark)
            },
        ]
        return "\(listings)"
    }

    private func batch(_ builder: BatchBuilder, at timestamp: Int64, count: Int = 1) -> ByteSlice {
        var builder = builder
        for _ in 0..<count { builder.add(key: "k", value: "v", timestamp: timestamp) }
        return builder.batch
    }

    private func importStep(
        _ step: Int,
        from start: Offset,
        _ values: ExtremeValues
    ) throws -> Command {
        let first = try RecordBatch(batch(BatchBuilder(), at: values.number()))
        let placed = try RecordBatch(StoredBatch(first, at: start, epoch: .none).stamped)
        let end = start + values.pick(0, 0, 1, 2, 1 << 32)
        let steps: [ImportCommand] = [
            .begin(logStart: start), .write(offsets: start..<end, batches: [placed]), .finish,
        ]
        return (steps[step].commandKind, steps[step].encoded)
    }

    private func command(for partition: Partition, _ values: ExtremeValues) -> Command {
        let offset = values.pick(
            partition.logStartOffset.next,
            partition.lastStableOffset,
            Offset(values.number())
        )
        let id = ProducerID(values.pick(0, .max, values.number()))
        let epoch = partition.producer(id)?.epoch ?? ProducerEpoch(values.number())
        let command: PartitionCommand
        switch values.below(16) {
        case 0..<4:
            let builder = BatchBuilder(
                attributes: BatchAttributes(isTransactional: values.flag()),
                producerID: id,
                producerEpoch: epoch,
                baseSequence: partition.producer(id)?.nextSequence ?? values.number()
            )
            return (
                .append,
                batch(values.pick(builder, builder, BatchBuilder()), at: values.number(), count: 3)
            )
        case 4..<7:
            command = .writeMarker(
                TransactionMarker(
                    producerID: id,
                    producerEpoch: epoch,
                    verdict: values.pick(.abort, .commit),
                    coordinatorEpoch: values.number(),
                    timestamp: values.number(),
                    isEpochOwn: values.flag(),
                    stamp: values.number()
                )
            )
        case 7:
            command =
                values.flag()
                ? .deleteRecords(before: offset)
                : .configure(
                    PartitionConfiguration(producerExpirationMilliseconds: values.number())
                )
        case 8: command = .compact(before: offset, tombstoneMilliseconds: values.number())
        case 9, 10: return (.changeRemoteLog, tiering(of: partition, values).encoded)
        default:
            let share = sharing(of: partition, at: max(offset, .zero), values)
            return (share.commandKind, share.encoded)
        }
        return (.changePartition, command.encoded)
    }

    private func tiering(of partition: Partition, _ values: ExtremeValues) -> RemoteLogCommand {
        let (generation, start) = (partition.remote.generation, partition.uploadStartOffset)
        var segment = RemoteSegment(
            id: .init(generation: generation, nonce: .max),
            baseOffset: start
        )
        segment.endOffset = partition.lastStableOffset
        segment.maxTimestamp = values.number()
        var merged = segment
        (merged.baseOffset, merged.endOffset) = (partition.logStartOffset, start)
        return values.pick(
            .append(segment, from: start, tombstonesEnd: partition.compaction.tombstonesEnd),
            .replace([merged], from: .zero, compaction: Compaction(end: start)),
            .trimLocal(before: start),
            values.pick(.fence(generation: values.number()), .discard(generation: generation))
        )
    }

    private func sharing(
        of partition: Partition,
        at offset: Offset,
        _ values: ExtremeValues
    ) -> ShareCommand {
        let (group, member) = (values.bytes(1_056), values.bytes(128))
        let first = partition.share(of: group)?.startOffset ?? .zero
        let all = first..<max(first.next, partition.highWatermark)
        var rules = ShareRules()
        (rules.lockMilliseconds, rules.deliveryLimit, rules.locksMax) = (
            .max, values.number() as Int16, 10_000
        )
        let acknowledgement = ShareAcknowledgement(
            first..<first.next,
            values.pick(.reject, .renew, .release)
        )
        let action: ShareCommand.Action = values.pick(
            .reset(offset, stamp: values.number()),
            .acquire(member: member, [ShareSpan(all, isDeliverable: true)], rules),
            .acknowledge(member: member, [acknowledgement], lockMilliseconds: .max),
            .archive([all])
        )
        return ShareCommand(group: group, epoch: LeaderEpoch(.max), action)
    }
}
