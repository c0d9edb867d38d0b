public import MartletEnvironment
internal import MartletModel
internal import MartletRaftCore
public import MartletStorage

/// Carries out the journal's jobs, on the journal's thread or in the simulator.
public final class JournalThread<Storage: Disk> {
    private let journal: Journal<Storage>

    /// Who keeps old files is told again when as many have been released as were told of, or the files
    /// are more or fewer: each of thousands of groups would else tell of all the others.
    private var releasesBeforeTold = 0
    private var fileCountTold = 0

    public init(_ journal: Journal<Storage>) { self.journal = journal }

    /// What the journal has written since it was opened.
    public var writtenByteCount: UInt64 { journal.writtenByteCount }

    /// The last batch that the disk is known to hold; the shard may not have heard of it yet.
    public var durableBatchNumber: UInt64 { journal.durableBatchNumber }

    /// The first half of a job: what a crash may still undo.
    ///
    /// Nil means: go on with `finish`.
    public func begin(_ job: JournalJob) -> StorageCompletion? {
        switch job {
        case .append(let batch):
            guard !batch.isEmpty else { return nil }
            do throws(StorageError) {
                try journal.append(batch)
                return nil
            } catch {
                return completion(for: error)
            }
        case .release, .drop, .listColdFiles, .erase: return nil
        }
    }

    /// The second half: durable when it returns.
    ///
    /// Nil means: nobody waits for it.
    public func finish(_ job: JournalJob) -> StorageCompletion? {
        do throws(StorageError) {
            switch job {
            case .append(let batch):
                if !batch.isEmpty { try journal.sync() }
                return .appended(upTo: journal.durableBatchNumber)
            case .release(let group, let index):
                try journal.release(group, upTo: index)
                releasesBeforeTold -= 1
                let isDue = releasesBeforeTold <= 0 || journal.fileCount != fileCountTold
                return isDue ? pinned(but: group) : nil
            case .drop(let groups):
                let ids = groups.map(\.group)
                return try journal.drop(groups) ? .groupsDropped(ids) : .groupsNotDropped(ids)
            case .listColdFiles: return .coldFiles(journal.coldFiles)
            case .erase(let isFirst): return .erased(try erase(isFirst: isFirst))
            }
        } catch {
            return completion(for: error)
        }
    }

    private func erase(isFirst: Bool) throws(StorageError) -> ErasureReport {
        do throws(StorageError) {
            if isFirst { try journal.beginErasure() }
            return .journal(pinning: try journal.continueErasure())
        } catch .full {
            return .journalFull
        }
    }

    private func pinned(but group: GroupID? = nil) -> StorageCompletion? {
        let pinning = journal.oldestPinning.filter { $0 != group }
        releasesBeforeTold = pinning.count
        fileCountTold = journal.fileCount
        return pinning.isEmpty ? nil : .pinned(pinning, bytes: journal.byteCount)
    }

    /// Both halves at once.
    public func run(_ job: JournalJob) -> StorageCompletion? { begin(job) ?? finish(job) }

    /// What is better done while nobody waits.
    public func rest() -> StorageCompletion? {
        do throws(StorageError) {
            try journal.prepareNextFile()
        } catch .full {
            // The next append will say so, if there is still no space by then.
        } catch {
            return completion(for: error)
        }
        let isLong = journal.fileCount > ShardLimits.journalFilesUnreleasedMax
        return isLong && journal.fileCount != fileCountTold ? pinned() : nil
    }

    /// Says on disk that all so far is durable; for a quiet moment and for the end.
    public func seal() -> StorageCompletion? {
        do throws(StorageError) {
            try journal.seal()
            return nil
        } catch .full {
            // No append failed, so there is none to be tried again.
            return nil
        } catch {
            return completion(for: error)
        }
    }

    private func completion(for error: StorageError) -> StorageCompletion {
        switch error {
        case .full(let path): .full(path)
        default: .failed("\(error)")
        }
    }
}
