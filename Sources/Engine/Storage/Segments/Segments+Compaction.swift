internal import MartletCompression
public import MartletEnvironment
internal import MartletModel
public import MartletStreams

extension Segments {
    /// Runs one compaction step of about `byteCount` bytes and returns the next snapshot's
    /// manifest.
    ///
    /// The given partition must have been flushed completely. Call this again until the manifest's
    /// `compaction` equals the partition's. Old files remain until `sweep`, so after a crash either
    /// all old or all new segments are in effect.
    public func compact(
        _ partition: Partition,
        byteCount: Int = SegmentLimits.bytesCompactedAtOnce
    ) throws(StorageError) -> SegmentManifest {
        try checkAlive()
        guard var rewrite = try rewriteUnderWay(of: partition) else { return manifest }
        do throws(StorageError) {
            if try advance(&rewrite, byteCount: byteCount) {
                self.rewrite = nil
                conclude(rewrite)
            } else {
                self.rewrite = rewrite
            }
            return manifest
        } catch {
            try abandon(rewrite)
            throw error
        }
    }

    /// Resumes or starts a rewrite; returns nil if compaction is up to date.
    private func rewriteUnderWay(of partition: Partition) throws(StorageError) -> SegmentRewrite? {
        if let rewrite {
            // Retention may have removed some of the input segments.
            if sealed.starts(with: rewrite.old) { return rewrite }
            try abandon(rewrite)
        }
        guard partition.compaction != compaction else { return nil }
        let end = partition.compaction.end
        precondition(
            max(endOffset ?? .zero, partition.localStartOffset) >= end,
            "what is to be compacted was not flushed"
        )
        if let active, active.state.baseOffset < end { try seal() }
        let memory = CompactionMemory(
            recordCount: Int(end.number - compaction.end.number),
            keysMax: settings.compactedKeysMax,
            in: settings.compactionPool
        )
        return SegmentRewrite(
            of: Array(sealed.prefix { $0.baseOffset < end }),
            by: Compactor(partition, keysMax: memory.keysMax),
            in: memory
        )
    }

    /// Processes about `byteCount` bytes and returns whether the rewrite is complete.
    private func advance(
        _ rewrite: inout SegmentRewrite,
        byteCount: Int
    ) throws(StorageError) -> Bool {
        let reader = reader
        var read = 0
        while read < byteCount {
            guard let state = rewrite.segment else {
                if rewrite.isWriting {
                    try finishSegment(of: &rewrite.output)
                    return true
                }
                rewrite.beginWriting()
                continue
            }
            let blocks = try reader.index(of: state).blocks
            let isKnown = !rewrite.isWriting && state.endOffset <= compaction.end
            guard rewrite.block < blocks.count, !isKnown else {
                rewrite.passSegment()
                continue
            }
            let block = blocks[rewrite.block]
            rewrite.block += 1
            read += block.byteCount
            let batches = try reader.batches(of: block, in: state)
            if rewrite.isWriting {
                try write(batches.compactMap { rewrite.left(of: $0) }, anew: &rewrite)
            } else {
                rewrite.learn(batches, from: compaction.end)
            }
        }
        // Keep no file open between steps.
        try restSegment(of: &rewrite.output)
        return false
    }

    /// Writes retained batches, rolling at the usual limits and at the end of the compacted range.
    private func write(
        _ batches: [StoredBatch],
        anew rewrite: inout SegmentRewrite
    ) throws(StorageError) {
        var rest = batches[...]
        while let first = rest.first {
            let isBehind = rewrite.isBehind(first)
            if let open = rewrite.output.open,
                isFull(open.state, for: first) || (isBehind && open.state.endOffset <= rewrite.end)
            {
                try finishSegment(of: &rewrite.output)
            }
            var segment = try openSegment(of: &rewrite.output, for: first)
            let run = run(of: rest.prefix { rewrite.isBehind($0) == isBehind }, in: segment.state)
            try put(run, into: &segment)
            rewrite.output.open = segment
            rest = rest.dropFirst(run.count)
        }
    }

    private func conclude(_ rewrite: SegmentRewrite) {
        precondition(
            rewrite.isWriting && rewrite.output.open == nil,
            "the rewrite must be complete"
        )
        precondition(
            rewrite.old.isEmpty || rewrite.old.first == sealed.first,
            "a rewrite must replace the oldest segments"
        )
        condemned += rewrite.old
        sealed.replaceSubrange(0..<rewrite.old.count, with: rewrite.output.finished)
        precondition(manifest.segments.areInOrder, "compacted segments must not overlap")
        compaction = rewrite.compactor.compaction
    }

    /// Cancels the compaction in progress, which starts over at the next step.
    func abandonCompaction() throws(StorageError) {
        if let rewrite { try abandon(rewrite) }
    }

    private func abandon(_ rewrite: SegmentRewrite) throws(StorageError) {
        self.rewrite = nil
        try discard(rewrite.output)
    }
}

/// A compaction in progress.
///
/// It makes two passes: the first collects keys, and the second writes the retained records.
struct SegmentRewrite {
    /// The input segments; the rewrite is abandoned if they stop being a prefix of `sealed`.
    private(set) var old: [SegmentState]
    private(set) var compactor: Compactor
    private(set) var isWriting = false
    private var number = 0
    private let memory: CompactionMemory

    /// The number of the next block to read in `segment`.
    var block = 0

    var output = NewEdition()

    init(of old: [SegmentState], by compactor: Compactor, in memory: CompactionMemory) {
        self.old = old
        self.compactor = compactor
        self.memory = memory
    }

    var end: Offset { compactor.compaction.end }

    /// The input segment being read, or nil at the end of a pass.
    var segment: SegmentState? { number < old.count ? old[number] : nil }

    mutating func passSegment() {
        number += 1
        block = 0
    }

    /// Starts the second pass; if the key map filled up, later segments wait for the next rewrite.
    mutating func beginWriting() {
        isWriting = true
        old = Array(old.prefix { $0.baseOffset < end })
        number = 0
        block = 0
    }

    mutating func learn(_ batches: [StoredBatch], from start: Offset) {
        for batch in batches where batch.lastOffset >= start {
            guard batch.withDecompressedPayload({ compactor.learn(batch, payload: $0) }) else {
                return beginWriting()
            }
        }
    }

    /// Whether the batch extends beyond the compacted range.
    func isBehind(_ batch: StoredBatch) -> Bool { batch.lastOffset >= end }

    func left(of batch: StoredBatch) -> StoredBatch? {
        guard batch.baseOffset < end else { return batch }
        return batch.withDecompressedPayload { payload in
            switch compactor.left(of: batch, payload: payload) {
            case .whole: return batch
            case .nothing: return nil
            // If recompression fails, keep the whole batch: retaining extra records is safe.
            case .part(let records): return batch.recompressed(keeping: records) ?? batch
            }
        }
    }
}

extension StoredBatch {
    /// Rebuilds the batch from some of its records, with the same codec; nil if that fails.
    public func recompressed(keeping records: KeptRecords) -> StoredBatch? {
        let codec = header?.attributes.codec ?? CompressionCodec.none
        return codec.compressed(records.payload).flatMap { try? keeping(records, payload: $0) }
    }
}
