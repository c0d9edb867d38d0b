internal import MartletCompression
public import MartletEnvironment
internal import MartletModel
public import MartletStreams

extension Segments {
    /// Writes a piece of the segments anew in which records are to stay no more; what the next snapshot
    /// is to say.
    ///
    /// `partition` is the copy that was just flushed, all of it. While the manifest's compaction is not
    /// the partition's there is more to do: about `byteCount` are read at a time, as others wait for
    /// the disk, too. The old files stay until `sweep`, so a crash leaves either all of them or all of the
    /// new ones.
    public func compact(
        _ partition: Partition,
        byteCount: Int = Limits.bytesCompactedAtOnce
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

    /// Nil if nothing is to be done.
    private func rewriteUnderWay(of partition: Partition) throws(StorageError) -> SegmentRewrite? {
        if let rewrite {
            // Retention may have taken some of them.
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
        return SegmentRewrite(
            of: Array(sealed.prefix { $0.baseOffset < end }),
            by: Compactor(partition)
        )
    }

    /// Whether it is through.
    private func advance(
        _ rewrite: inout SegmentRewrite,
        byteCount: Int
    ) throws(StorageError) -> Bool {
        let reader = reader
        var read = 0
        while read < byteCount {
            guard let state = rewrite.segment else {
                if rewrite.isWriting {
                    try finishSegment(of: &rewrite)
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
        // Until it goes on, nothing of it is open.
        try restSegment(of: &rewrite)
        return false
    }

    /// Segments end where others would, and where the compaction ends: what is behind it counts as new.
    private func write(
        _ batches: [StoredBatch],
        anew rewrite: inout SegmentRewrite
    ) throws(StorageError) {
        var rest = batches[...]
        while let first = rest.first {
            let isBehind = rewrite.isBehind(first)
            if let open = rewrite.open,
                isFull(open.state, for: first) || (isBehind && open.state.endOffset <= rewrite.end)
            {
                try finishSegment(of: &rewrite)
            }
            var segment = try openSegment(of: &rewrite, for: first)
            let run = run(of: rest.prefix { rewrite.isBehind($0) == isBehind }, in: segment.state)
            try put(run, into: &segment)
            rewrite.open = segment
            rest = rest.dropFirst(run.count)
        }
    }

    private func openSegment(
        of rewrite: inout SegmentRewrite,
        for batch: StoredBatch
    ) throws(StorageError) -> ActiveSegment {
        guard var segment = rewrite.open else {
            if rewrite.edition == 0 { rewrite.edition = try nextEdition() }
            let segment = try begin(with: batch, edition: rewrite.edition)
            rewrite.open = segment
            return segment
        }
        guard segment.file == nil else { return segment }
        let path = files.path(of: segment.state)
        segment.file = try mortal { (disk) throws(DiskError) in try disk.open(path, .readWrite) }
        rewrite.open = segment
        return segment
    }

    private func restSegment(of rewrite: inout SegmentRewrite) throws(StorageError) {
        guard let file = rewrite.open?.file else { return }
        try mortal { (disk) throws(DiskError) in try disk.sync(file) }
        disk.close(file)
        rewrite.open?.file = nil
    }

    private func finishSegment(of rewrite: inout SegmentRewrite) throws(StorageError) {
        guard let segment = rewrite.open else { return }
        try restSegment(of: &rewrite)
        // This makes the segment's name durable, too.
        try write(segment.index, of: segment.state)
        rewrite.open = nil
        rewrite.new.append(segment.state)
    }

    private func conclude(_ rewrite: SegmentRewrite) {
        condemned += rewrite.old
        sealed.replaceSubrange(0..<rewrite.old.count, with: rewrite.new)
        compaction = rewrite.compactor.compaction
    }

    /// What was written is in no manifest, and the disk may need the space.
    private func abandon(_ rewrite: SegmentRewrite) throws(StorageError) {
        self.rewrite = nil
        if let file = rewrite.open?.file { disk.close(file) }
        try checkAlive()
        guard rewrite.edition > 0 else { return }
        let names = try mortal { (disk) throws(DiskError) in try disk.list(files.folder) }
        let ours = names.filter { SegmentFiles.edition(of: $0) == rewrite.edition }
        try remove(ours.map { "\(files.folder)/\($0)" })
    }
}

/// Segments that are being written anew.
///
/// Every block passes twice, as the compactor wants it.
struct SegmentRewrite {
    /// What it replaces; still the partition's first segments, or all was in vain.
    private(set) var old: [SegmentState]
    private(set) var compactor: Compactor
    private(set) var isWriting = false
    private var number = 0

    /// The next one of the segment.
    var block = 0

    /// Zero until the first is begun.
    var edition: UInt32 = 0

    /// Those that are whole, and the one that is written to.
    var new: [SegmentState] = []
    var open: ActiveSegment?

    init(of old: [SegmentState], by compactor: Compactor) {
        self.old = old
        self.compactor = compactor
    }

    var end: Offset { compactor.compaction.end }

    /// The one that is read; nil when all have passed.
    var segment: SegmentState? { number < old.count ? old[number] : nil }

    mutating func passSegment() {
        number += 1
        block = 0
    }

    /// Where there are too many keys, what is behind those that were learned stays for the next time.
    mutating func beginWriting() {
        isWriting = true
        old = Array(old.prefix { $0.baseOffset < end })
        number = 0
        block = 0
    }

    mutating func learn(_ batches: [StoredBatch], from start: Offset) {
        for batch in batches where batch.lastOffset >= start {
            guard compactor.learn(batch, payload: try? batch.decompressedPayload()) else {
                return beginWriting()
            }
        }
    }

    /// Whether none of a batch's records is compacted, or not all.
    func isBehind(_ batch: StoredBatch) -> Bool { batch.lastOffset >= end }

    func left(of batch: StoredBatch) -> StoredBatch? {
        guard batch.baseOffset < end else { return batch }
        switch compactor.left(of: batch, payload: try? batch.decompressedPayload()) {
        case .whole: return batch
        case .nothing: return nil
        case .part(let records):
            let codec = batch.header?.attributes.codec ?? CompressionCodec.none
            // Without memory to compress it stays whole: records too many harm nobody.
            return codec.compressed(records.payload)
                .flatMap { try? batch.keeping(records, payload: $0) } ?? batch
        }
    }
}
