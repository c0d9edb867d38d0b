internal import FoundationEssentials
internal import MartletClientCore
internal import MartletCompression
internal import MartletHost
public import MartletKafkaWire
public import MartletModel
public import MartletStreams

/// The log of one partition.
public protocol PartitionSource: Sendable {
    /// Returns at least one batch from `position` on, or nil if the log no longer has that offset.
    func fetch(from position: Int64, committedOnly: Bool) async throws -> FetchResponse.Partition?

    /// The codecs for a batch that begins before a copy does.
    var codecs: any BatchCodecs { get }
}

extension PartitionSource {
    public var codecs: any BatchCodecs { .system }
}

/// Copies a partition's committed records in two phases: the bulk before the cut, and the rest after.
///
/// In this order, compaction and retention can only remove records that the cut would lack too, or
/// records of the short second phase, where that is detected.
public struct PartitionCopier: Sendable {
    /// What can happen to the records of a topic after a backup has read them.
    public enum Mutability: Sendable {
        /// Only retention removes records, so the parent's chunks can be shared without reading the log.
        case appendOnly

        /// A crash can replace the newest records; everything is read and compared.
        case unsynced

        /// Compaction removes records anywhere; everything is read and compared.
        case compacted
    }

    private let writer: BackupWriter
    public let mutability: Mutability
    private let chunkBytes: Int
    private var start: Int64 = 0

    /// `chunks` hold the committed records of `start..<position`, whose transactions are all decided.
    private var position: Int64 = 0
    private var chunks: [BackupCatalog.Chunk] = []

    /// The ends of the parent's chunks, ascending.
    private var boundaries: ArraySlice<Int64> = []

    /// Whether the parent's records are read again, and its chunks shared only if they are equal.
    private var comparesContent: Bool

    /// The part of the parent that need not be read again, if the log still ends it with the same batch.
    private var reusable: BackupCatalog.Partition?

    /// `previous` is the parent backup's partition with the same topic ID and index.
    public init(
        _ writer: BackupWriter,
        previous: BackupCatalog.Partition?,
        mutability: Mutability,
        chunkBytes: Int = BackupLimits.chunkBytes
    ) {
        self.writer = writer
        self.mutability = mutability
        self.chunkBytes = chunkBytes
        comparesContent = mutability != .appendOnly || previous != nil
        guard let previous else { return }
        var usable = previous.chunks
        let small = usable.reversed().prefix { writer.inheritedSize(of: $0) ?? 0 < chunkBytes / 4 }
        if small.count > BackupLimits.smallChunksMax { usable.removeLast(small.count) }
        boundaries = usable.map(\.end)[...]
        guard mutability == .appendOnly, writer.continuesParent else { return }
        let chunks = Array(
            usable.prefix { $0.end <= previous.stableEnd && writer.inheritedSize(of: $0) != nil }
        )
        let hasAll = chunks.count == previous.chunks.count { $0.end <= previous.stableEnd }
        let end = hasAll ? previous.stableEnd : chunks.last?.end ?? previous.start
        reusable = BackupCatalog.Partition(
            start: previous.start,
            end: end,
            stableEnd: end,
            chunks: chunks
        )
    }

    /// Copies the records before `stableEnd`, a last stable offset that was read before the cut.
    ///
    /// - Returns: False if retention has overtaken the copy; call it again with new offsets.
    public mutating func catchUp(
        from source: some PartitionSource,
        logStart: Int64,
        stableEnd: Int64
    ) async throws -> Bool {
        if let parent = reusable.take(), parent.start <= logStart, parent.end <= stableEnd,
            let last = parent.chunks.last?.lastBatch, last.offset < stableEnd,
            try await Self.finds(last, in: source)
        {
            (chunks, position) = (parent.chunks, parent.end)
            (boundaries, comparesContent) = ([], false)
        }
        start = max(start, logStart)
        position = max(position, start)
        chunks.removeAll { [start] in $0.end <= start }
        var (builder, times) = (newBuilder, CommitTimes())
        var isComplete = true
        while position < stableEnd {
            guard let answer = try await source.fetch(from: position, committedOnly: true) else {
                isComplete = false
                break
            }
            let read = try CommittedBatches(
                answer,
                from: position,
                before: stableEnd,
                codecs: source.codecs
            )
            let end = max(stableEnd, answer.highWatermark)
            let stamped = try await times.stamp(read.batches, of: answer, from: source, before: end)
            try await append(stamped, to: &builder)
            position = read.nextOffset
        }
        try await builder.flush(at: position)
        chunks += builder.chunks
        return isComplete
    }

    /// Returns the partition as it was at a cut with the high watermark `end`.
    ///
    /// It is nil if records have been removed since, so that another cut is needed. `committing` has the
    /// producers whose commit was decided at the cut, with its time.
    public func finish(
        from source: some PartitionSource,
        end: Int64,
        committing: [ProducerID: Int64]
    ) async throws -> BackupCatalog.Partition? {
        guard position <= end else {
            throw CLIError(
                failure: "a partition ends at offset \(end), before the \(position) already copied",
                cause: "its log was truncated, or replaced by an older copy",
                fix: "take the backup again"
            )
        }
        var (scan, times) = (TransactionScan(), CommitTimes(committing: committing))
        let isScanned = try await read(source, before: end) { _, _, batches in
            for batch in batches { scan.add(batch) }
            times.add(batches)
        }
        guard isScanned else { return nil }
        var (copier, builder) = (self, newBuilder)
        let isIntact = try await read(source, before: end) { answer, offset, _ in
            var answer = answer
            answer.abortedTransactions = scan.excluded(from: offset, committing: committing)
            let committed = try CommittedBatches(
                answer,
                from: offset,
                before: end,
                codecs: source.codecs
            )
            let stamped = try await times.stamp(
                committed.batches,
                of: answer,
                from: source,
                before: end
            )
            try await copier.append(stamped, to: &builder)
        }
        guard isIntact else { return nil }
        try await builder.flush(at: end)
        return BackupCatalog.Partition(
            start: start,
            end: end,
            stableEnd: mutability != .appendOnly ? start : scan.hasOpen ? position : end,
            chunks: chunks + builder.chunks
        )
    }

    private static func finds(
        _ mark: BackupCatalog.BatchMark,
        in source: some PartitionSource
    ) async throws -> Bool {
        guard let answer = try await source.fetch(from: mark.offset, committedOnly: true) else {
            return false
        }
        return try CommittedBatches(
            answer,
            from: mark.offset,
            before: mark.offset + 1,
            codecs: source.codecs
        )
        .batches.first?.mark == mark
    }

    private var newBuilder: ChunkBuilder {
        ChunkBuilder(writer, comparesContent: comparesContent, chunkBytes: chunkBytes)
    }

    private mutating func append(
        _ batches: [RecordBatch],
        to builder: inout ChunkBuilder
    ) async throws {
        for batch in batches {
            let passed = boundaries.prefix { $0 <= batch.header.baseOffset.number }
            boundaries = boundaries.dropFirst(passed.count)
            if !passed.isEmpty { try await builder.align(at: batch.header.baseOffset.number) }
            try await builder.append(batch)
        }
    }

    /// Reads all batches of `position..<end`, and returns false if any of their records is gone.
    private func read(
        _ source: some PartitionSource,
        before end: Int64,
        _ body: (FetchResponse.Partition, _ offset: Int64, [RecordBatch]) async throws -> Void
    ) async throws -> Bool {
        var next = position
        while next < end {
            let offset = next
            guard let answer = try await source.fetch(from: offset, committedOnly: false) else {
                return false
            }
            let batches = try RecordBatch.all(in: answer, before: end)
            for batch in batches {
                let header = batch.header
                let isWhole =
                    header.attributes.isControl || header.recordCount > header.lastOffsetDelta
                // What replaced a compacted record may lie after the cut.
                guard mutability != .compacted || isWhole && header.baseOffset.number <= next
                else { return false }
                next = max(next, batch.endOffset.number)
            }
            if batches.isEmpty { return mutability != .compacted }
            try await body(answer, offset, batches)
        }
        return true
    }
}

extension BackupCatalog.Partition {
    /// Adds what a restore to a time needs to know of the log at the cut.
    public mutating func date(by spans: [AppendTimeline.Span], compactedEnd: Int64) {
        var writer = ByteWriter()
        spans.filter { $0.end.number > start }.write(to: &writer)
        timeline = Data(writer.slice.array)
        self.compactedEnd = compactedEnd > start ? compactedEnd : nil
    }
}

extension RecordBatch {
    /// The position of a batch's CRC-32C, which covers its timestamps and records.
    private static let checksumBytes = 17..<21

    var mark: BackupCatalog.BatchMark {
        let checksum = Self.checksumBytes.reduce(UInt32(0)) { $0 << 8 | UInt32(bytes[$1]) }
        return BackupCatalog.BatchMark(offset: header.baseOffset.number, checksum: checksum)
    }

    /// The batches of a chunk or a fetch response; an incomplete last one is left out.
    public static func all(in bytes: ByteSlice) throws(BatchError) -> [RecordBatch] {
        var (batches, rest) = ([RecordBatch](), bytes)
        while let count = byteCount(atStartOf: rest), count <= rest.count {
            batches.append(try RecordBatch(rest[0..<count]))
            rest = rest[count..<rest.count]
        }
        return batches
    }
}
