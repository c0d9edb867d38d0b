internal import MartletGroups
internal import MartletModel
internal import MartletStorage
internal import MartletStreams
internal import Synchronization

/// A `Compactor` that workers use in turn, so that its key map is never copied.
final class RemoteCompactor: Sendable {
    private let compactor: Mutex<Compactor>
    private let memory: CompactionMemory

    /// The first offset whose key is learned: the previous compaction may have kept the whole batch
    /// before its end.
    let dirtyStart: Offset

    init(
        _ compaction: Compaction,
        after compactedEnd: Offset,
        keysMax: Int,
        in pool: MemoryPool = MemoryPools().requests
    ) {
        let recordCount = Int(compaction.end.number - compactedEnd.number)
        memory = CompactionMemory(recordCount: recordCount, keysMax: keysMax, in: pool)
        compactor = Mutex(Compactor(compaction, after: compactedEnd, keysMax: memory.keysMax))
        dirtyStart = compactedEnd + -1
    }

    /// Less than was planned once there are too many keys.
    var compaction: Compaction { compactor.withLock { $0.compaction } }

    /// Notes the keys of a block; returns false if no further one is wanted.
    func learn(_ block: RemoteBlock, _ index: RemoteIndex) -> Bool {
        compactor.withLock { compactor in
            compactor.use(aborted: index.aborted)
            for batch in block.batches where batch.lastOffset >= dirtyStart {
                guard batch.withDecompressedPayload({ compactor.learn(batch, payload: $0) }) else {
                    return false
                }
            }
            return true
        }
    }

    /// What stays of a block.
    ///
    /// The batch that ends at `end` always does, so that the remote log ends where it did.
    func filter(
        _ block: RemoteBlock,
        _ index: RemoteIndex,
        end: Offset
    ) -> Result<[StoredBatch], TieringError> {
        compactor.withLock { compactor in
            compactor.use(aborted: index.aborted)
            var kept: [StoredBatch] = []
            for batch in block.batches {
                let isDone = batch.withDecompressedPayload { payload in
                    switch compactor.left(of: batch, payload: payload) {
                    case .whole: kept.append(batch)
                    case .nothing: if batch.lastOffset.next == end { kept.append(batch) }
                    case .part(let records):
                        guard let part = batch.recompressed(keeping: records) else { return false }
                        kept.append(part)
                    }
                    return true
                }
                // Keeping it whole would let a value outlive its tombstone.
                guard isDone else { return .failure(.superseded) }
            }
            return .success(kept)
        }
    }
}
