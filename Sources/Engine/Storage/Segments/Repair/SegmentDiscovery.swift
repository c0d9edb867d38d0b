public import MartletEnvironment
internal import MartletModel
internal import MartletStreams

extension SegmentReader {
    /// Describes the segment files of a partition whose snapshot is lost, from the files themselves.
    ///
    /// The result says what this disk has, not what the partition should have: it may lack segments,
    /// and its compaction progress is unknown. Its last segment is active if that has no index file.
    public func discover() throws(StorageError) -> SegmentManifest {
        let names: [String]
        do throws(DiskError) { names = try disk.list(files.folder) } catch { throw .failed(error) }
        let candidates = names.filter { $0.hasSuffix(SegmentFiles.suffix) }
            .compactMap(SegmentState.init(fileName:))
            .sorted { ($0.baseOffset, $1.edition) < ($1.baseOffset, $0.edition) }
        var found = SegmentManifest()
        for var state in candidates where state.baseOffset >= found.endOffset ?? .zero {
            do throws(StorageError) {
                try checkHeader(of: state)
                let isLast = state == candidates.last
                let stored = try indexFile(of: state).flatMap { SegmentIndex($0) }
                guard stored != nil || isLast else { continue }
                let index = if let stored { stored } else { try soundStart(of: state) }
                guard try describe(&state, by: index) else { continue }
                found.segments.append(state)
                if stored == nil { found.activeIndex = index }
            } catch .damaged {
                continue
            }
        }
        return found
    }

    /// Indexes a file up to its first batch that is incomplete, corrupt or not at the next offset.
    private func soundStart(of state: SegmentState) throws(StorageError) -> SegmentIndex {
        let bytes = try reading(files.path(of: state)) { (file) throws(DiskError) in
            let count = max(0, try disk.size(of: file) - SegmentHeader.byteCount)
            return try disk.read(file, at: SegmentHeader.byteCount, count: count)
        }
        var index = SegmentIndex()
        var (position, next) = (SegmentHeader.byteCount, state.baseOffset)
        for batch in StoredBatch.all(in: ByteSlice(bytes)) {
            let endsJump = batch.baseOffset > next && batch.header?.isGap == true
            guard batch.baseOffset == next || endsJump, batch.hasSoundChecksum else { break }
            index.add(batch, batch.stamp, at: position, isChecked: true)
            (position, next) = (position + batch.byteCount, batch.lastOffset.next)
        }
        return index
    }

    /// Returns false if the index is empty or belongs to another segment.
    private func describe(
        _ state: inout SegmentState,
        by index: SegmentIndex
    ) throws(StorageError) -> Bool {
        guard let firstBlock = index.blocks.first, let lastBlock = index.blocks.last,
            let first = try batches(of: firstBlock, in: state).first,
            let last = try batches(of: lastBlock, in: state).last,
            first.baseOffset == state.baseOffset
        else { return false }
        state.endOffset = last.lastOffset.next
        state.byteCount = lastBlock.end
        state.maxTimestamp = index.blocks.map(\.maxTimestamp).max() ?? first.maxTimestamp
        state.firstTimestamp = first.maxTimestamp
        state.checksum = index.checksum
        return true
    }
}

extension SegmentState {
    /// An empty segment with the base offset and edition that a file's name gives.
    fileprivate init?(fileName name: String) {
        guard let edition = SegmentFiles.edition(of: name),
            let base = Int64(name.prefix(16), radix: 16), base >= 0
        else { return nil }
        self.init(
            baseOffset: Offset(base),
            edition: edition,
            endOffset: Offset(base),
            byteCount: SegmentHeader.byteCount,
            maxTimestamp: .min,
            firstTimestamp: .min,
            checksum: 0
        )
    }
}
