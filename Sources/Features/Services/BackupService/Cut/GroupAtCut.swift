internal import MartletBackup
internal import MartletCacheStore
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletResources
internal import MartletStreams

/// A group's state at a cut, as its leader keeps it; taking it copies no data.
enum GroupAtCut: Sendable {
    case keyspace(Keyspace, isImporting: Bool)
    case partition(PartitionAtCut)
    case coordinator(CoordinatorState)
    case other

    /// `wallTime` is in milliseconds since 1970.
    init(_ group: GroupID, on shard: Shard, wallTime: Int64) {
        if let machine = shard.keyspace(group) {
            self = .keyspace(machine.readable(admits: false), isImporting: machine.isImporting)
        } else if let partition = shard.partition(group) {
            self = .partition(PartitionAtCut(partition, wallTime: wallTime))
        } else {
            self = shard.coordinator(group).map(Self.coordinator) ?? .other
        }
    }
}

/// What a backup must know of a coordinator before it copies the records after the bulk.
struct CoordinatorAtCut: PeerPayload, Sendable {
    /// A transaction whose commit is decided, with that time in milliseconds since 1970.
    typealias Decision = (marker: OffsetsMarker, time: Int64)

    private(set) var decisions: [Decision] = []

    init(_ state: CoordinatorState) {
        for id in state.transactionalIDs {
            guard let record = state.transaction(id), record.phase == .prepareCommit else {
                continue
            }
            add(record.producer, record.epoch, record.stamp, at: record.decidedAt ?? 0)
        }
    }

    init(from reader: inout ByteReader) throws(DecodeError) {
        while !reader.isAtEnd {
            try add(
                ProducerID(reader.integer()),
                ProducerEpoch(reader.integer()),
                TransactionStamp(reader.integer()),
                at: reader.integer()
            )
        }
    }

    func write(to writer: inout ByteWriter) {
        for (marker, time) in decisions {
            writer.integer(marker.producer.number)
            writer.integer(marker.epoch.number)
            writer.integer(marker.stamp.number)
            writer.integer(time)
        }
    }

    private mutating func add(
        _ producer: ProducerID,
        _ epoch: ProducerEpoch,
        _ stamp: TransactionStamp,
        at time: Int64
    ) {
        let marker = OffsetsMarker(
            producer: producer,
            epoch: epoch,
            isCommitted: true,
            stamp: stamp
        )
        decisions.append((marker, time))
    }
}

/// What a backup needs of a partition besides its records, which it fetches.
struct PartitionAtCut: PeerPayload, Sendable {
    var end: Int64
    var compactedEnd: Int64

    /// Each share group's first unfinished record, by stored ID; later ones are delivered again.
    var shareOffsets: [(group: ByteSlice, offset: Int64)] = []
    var timeline: [AppendTimeline.Span]

    fileprivate init(_ partition: Partition, wallTime: Int64) {
        (end, compactedEnd) = (partition.highWatermark.number, partition.compaction.end.number)
        for group in partition.shareGroupIDs {
            guard let start = partition.share(of: group)?.startOffset else { continue }
            shareOffsets.append((group, max(start, partition.logStartOffset).number))
        }
        timeline = partition.timeline.spans
        guard partition.timeline.datedEnd < partition.highWatermark else { return }
        let first = timeline.last?.last ?? 0
        let last = max(first, UInt32(clamping: wallTime / 1_000))
        timeline.append(AppendTimeline.Span(first: first, last: last, end: partition.highWatermark))
    }

    init(from reader: inout ByteReader) throws(DecodeError) {
        (end, compactedEnd) = try (reader.integer(), reader.integer())
        for _ in 0..<(try reader.varint()) {
            shareOffsets.append(try (reader.lengthPrefixed().compacted, reader.integer()))
        }
        timeline = try [AppendTimeline.Span](from: &reader)
    }

    func write(to writer: inout ByteWriter) {
        writer.integer(end)
        writer.integer(compactedEnd)
        writer.varint(UInt64(shareOffsets.count))
        for (group, offset) in shareOffsets {
            writer.lengthPrefixed(group)
            writer.integer(offset)
        }
        timeline.write(to: &writer)
    }
}

/// What a backup must know of a keyspace before it copies any.
struct KeyspaceAtCut: PeerPayload, Sendable {
    enum Role: UInt8, Sendable { case plain, cacheRules, durablePartition }

    var isImporting: Bool

    /// Of the cache's keyspace, the layout and the rules.
    var rules = RangeResponse()

    /// Of a durable partition, the transactions that it has committed as their primary.
    var committed: [ByteSlice] = []

    /// Nil if a value is unreadable; it may read the disk.
    init?(_ keyspace: Keyspace, isImporting: Bool, as role: Role) {
        self.isImporting = isImporting
        switch role {
        case .cacheRules where !isImporting:
            let request = RangeRequest(
                key: CacheRule.layoutKey,
                rangeEnd: CacheRule.keys.upperBound,
                limit: Int64(2 * CachePrefixResource.countMax)
            )
            guard let found = try? keyspace.range(request) else { return nil }
            rules = found
        case .durablePartition where !isImporting:
            guard let found = keyspace.committedTransactions() else { return nil }
            committed = found
        case .plain, .cacheRules, .durablePartition: break
        }
    }

    /// Whether keys are on their way to other partitions, so that rules and partitions disagree.
    var isMoving: Bool {
        rules.kvs.contains {
            $0.key == CacheRule.layoutKey && CacheRule.hasMove(inLayout: $0.value)
        }
    }

    init(from reader: inout ByteReader) throws(DecodeError) {
        isImporting = try reader.byte() != 0
        rules = try RangeResponse(decoding: reader.lengthPrefixed())
        while !reader.isAtEnd { committed.append(try reader.lengthPrefixed()) }
    }

    func write(to writer: inout ByteWriter) {
        writer.byte(isImporting ? 1 : 0)
        writer.lengthPrefixed(rules.encoded)
        for name in committed { writer.lengthPrefixed(name) }
    }
}

/// Turns a state into blocks, one at a time and off the shard.
enum GroupExport: Sendable {
    case unopened(GroupAtCut, committed: [ByteSlice]?)
    case keyspace(KeyspaceFileWriter)
    case coordinator(CoordinatorChunks)

    /// Small enough that several cross a slow link within a peer call's timeout.
    private static let blockBytes = 512 << 10

    /// The next block, which is empty after the last; nil if a value is unreadable.
    mutating func next() -> ByteSlice? {
        switch self {
        case .unopened(.keyspace(let keyspace, _), let committed):
            guard let settled = committed.map(keyspace.settled) ?? keyspace else { return nil }
            self = .keyspace(KeyspaceFileWriter(settled))
            return next()
        case .unopened(.coordinator(let state), _):
            self = .coordinator(CoordinatorChunks(state))
            return next()
        case .unopened: return nil
        case .keyspace(var writer):
            defer { self = .keyspace(writer) }
            do throws(KeyspaceError) {
                return try writer.next(Self.blockBytes) ?? .empty
            } catch {
                return nil
            }
        case .coordinator(var chunks):
            defer { self = .coordinator(chunks) }
            var block = ByteWriter()
            while block.count < Self.blockBytes, let chunk = chunks.next() {
                block.lengthPrefixed(chunk)
            }
            return block.slice
        }
    }
}
