public import MartletEnvironment
public import MartletModel
public import MartletStreams

/// Part of one segment file, divided by a topic's roll policy from the batch headers in it.
public struct SegmentScan: Sendable, Equatable {
    /// The offset from which the file was read.
    public let start: Offset
    public let policy: RollPolicy

    /// The segment at the time of the scan.
    ///
    /// It may have grown since.
    public let segment: SegmentState
    public fileprivate(set) var extents: [LogExtent] = []

    /// The position in the file after the last extent.
    public fileprivate(set) var endPosition = 0
}

extension SegmentReader {
    /// Scans the segment that holds `start`; nil if all segments end before it.
    ///
    /// `modificationTime` maps a path to milliseconds since 1970.
    public func scanExtents(
        from start: Offset,
        policy: RollPolicy,
        modificationTime: (String) -> Int64?
    ) throws(StorageError) -> SegmentScan? {
        guard let state = manifest.segments.first(where: { $0.endOffset > start }) else {
            return nil
        }
        var scan = SegmentScan(start: start, policy: policy, segment: state)
        do throws(StorageError) {
            let index = try self.index(of: state)
            for block in index.blocks[index.block(of: start)...] {
                for batch in try batches(of: block, in: state) where batch.lastOffset >= start {
                    policy.append(batch, to: &scan.extents)
                }
                scan.endPosition = block.end
                if scan.extents.count >= SegmentLimits.extentsPerScanMax { break }
            }
        } catch {
            // Damage must not stop retention: the file expires as a whole, by when it was written.
            guard case .damaged = error else { throw error }
            scan.extents = [state.extent]
            scan.extents[0].hasUndatedBatches = true
            scan.endPosition = state.byteCount
        }
        let modifiedAt = modificationTime(files.path(of: state))
        for number in scan.extents.indices { scan.extents[number].modifiedAt = modifiedAt }
        return scan
    }
}
