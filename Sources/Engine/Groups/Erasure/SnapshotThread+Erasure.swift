internal import MartletEnvironment
internal import MartletModel
internal import MartletStorage

extension SnapshotThread {
    func erase(_ job: ErasureJob) -> StorageCompletion {
        switch job {
        case .groups(let active, let beginning):
            for group in beginning {
                receivers.removeValue(forKey: group)?.abandon()
                snapshots.replaceFiles(of: group)
            }
            partitions.beginErasureStep(active: active, beginning: beginning)
            return .erased(.groups(active.map(erasureProgress)))
        case .records(let isFirst):
            guard let splicer, let ledger = splicer.ledger else { return .erased(.records(.done)) }
            if isFirst { ledger.beginErasure() }
            do throws(DiskError) {
                let hasMore = try splicer.reclaim()
                return .erased(.records(ledger.isErased ? .done : hasMore ? .waiting : .failed))
            } catch {
                return .failed("\(StorageError.failed(error))")
            }
        }
    }

    private func erasureProgress(of group: GroupID) -> ErasureProgress {
        guard receivers[group] == nil else { return .failed }
        guard !snapshots.hasFilesToReplace(of: group),
            !snapshots.mayLoadDiscardedSnapshot(of: group)
        else { return .needsSnapshot }
        // Segments keep a disk failure, and the next flush reports it.
        return (try? partitions.erasureProgress(of: group)) ?? .failed
    }
}
