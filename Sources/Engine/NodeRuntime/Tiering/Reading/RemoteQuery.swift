internal import MartletGroups
internal import MartletModel
internal import MartletStreams

/// An index or a block that a query needs.
struct RemoteNeed: Error {
    let segment: RemoteSegment

    /// Nil if the index itself is needed.
    var block: (number: Int, index: RemoteIndex)?

    var key: RemoteCache.Key { RemoteCache.Key(segment: segment.id, block: block?.number) }
}

/// Evaluates a record query on a partition's remote segments.
///
/// It throws what it lacks, and is run again once that has been downloaded.
struct RemoteQuery {
    let remote: RemoteLog
    let lookUp: (RemoteCache.Key) -> RemoteCache.Item?

    /// Batches from the one that holds `offset` on, within one block.
    ///
    /// `finished` is that block if they include its last batch.
    func batches(
        from offset: Offset,
        bytesMax: Int
    ) throws(RemoteNeed) -> (found: RecordsFound, finished: RemoteCache.Key?) {
        guard let segment = remote.segments(from: offset).first else { return (.none, nil) }
        let index = try index(of: segment)
        guard let number = index.blocks.firstIndex(where: { $0.endOffset > offset }),
            let (bytes, offsets) = try block(number, of: segment, index)
                .slice(from: offset, bytesMax: bytesMax)
        else { return (.none, nil) }
        let aborted = index.aborted.filter {
            $0.lastOffset >= offset && $0.firstOffset < offsets.upperBound
        }
        let isFinished = offsets.upperBound == index.blocks[number].endOffset
        return (
            .remoteBatches(bytes, offsets: offsets, aborted: aborted),
            isFinished ? RemoteCache.Key(segment: segment.id, block: number) : nil
        )
    }

    /// What a consumer at `offset` will need next and is not there yet, nearest first.
    func upcoming(from offset: Offset, before end: Offset) -> [RemoteNeed] {
        var needs: [RemoteNeed] = []
        var left = TieringLimits.readAheadBlocks + 1
        for segment in remote.segments(from: offset) {
            guard left > 0, segment.baseOffset < end else { break }
            guard let index = try? index(of: segment) else {
                needs.append(RemoteNeed(segment: segment))
                left -= 1
                continue
            }
            let numbers = index.blocks.indices.drop { index.blocks[$0].endOffset <= offset }
            needs += numbers.prefix(left).map { RemoteNeed(segment: segment, block: ($0, index)) }
            left -= numbers.count
        }
        return needs
    }

    /// The first batch that ends at or after `offset` and has a record at or after `timestamp`.
    func firstBatch(
        notBefore timestamp: Int64,
        from offset: Offset,
        before end: Offset
    ) throws(RemoteNeed) -> StoredBatch? {
        for segment in remote.segments(from: offset)
        where segment.baseOffset < end && segment.maxTimestamp >= timestamp {
            let index = try index(of: segment)
            for (number, entry) in index.blocks.enumerated()
            where entry.endOffset > offset && entry.maxTimestamp >= timestamp {
                let found = try block(number, of: segment, index).batches.first {
                    $0.lastOffset >= offset && $0.maxTimestamp >= timestamp
                }
                if let found { return found }
            }
        }
        return nil
    }

    /// The first batch with the largest timestamp among those that end at or after `offset`.
    func latestBatch(from offset: Offset, before end: Offset) throws(RemoteNeed) -> StoredBatch? {
        var latest: StoredBatch?
        let segments = remote.segments(from: offset).prefix { $0.baseOffset < end }
        for segment in Self.candidates(in: segments, by: \.maxTimestamp) {
            let index = try index(of: segment)
            let numbers = index.blocks.indices.drop { index.blocks[$0].endOffset <= offset }
            for number in Self.candidates(in: numbers, by: { index.blocks[$0].maxTimestamp }) {
                for batch in try block(number, of: segment, index).batches
                where batch.lastOffset >= offset && batch.maxTimestamp > latest?.maxTimestamp ?? -1
                {
                    latest = batch
                }
            }
        }
        return latest
    }

    /// The first item, whose timestamp may be that of a deleted record, and the best of the others.
    private static func candidates<Items: Collection>(
        in items: Items,
        by timestamp: (Items.Element) -> Int64
    ) -> [Items.Element] {
        let best = items.dropFirst().max { timestamp($0) < timestamp($1) }
        return [items.first, best].compactMap { $0 }
    }

    private func index(of segment: RemoteSegment) throws(RemoteNeed) -> RemoteIndex {
        let need = RemoteNeed(segment: segment)
        guard case .index(let index)? = lookUp(need.key) else { throw need }
        return index
    }

    private func block(
        _ number: Int,
        of segment: RemoteSegment,
        _ index: RemoteIndex
    ) throws(RemoteNeed) -> RemoteBlock {
        let need = RemoteNeed(segment: segment, block: (number, index))
        guard case .block(let block)? = lookUp(need.key) else { throw need }
        return block
    }
}
