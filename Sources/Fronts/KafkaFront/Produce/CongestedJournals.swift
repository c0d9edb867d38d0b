internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import Synchronization

/// The journals of a node that are behind; a producer's requests may go to any of them.
final class CongestedJournals: Sendable {
    private let journals = Mutex<[ShardID: JournalCongestion]>([:])

    /// Spares produce requests the lock while all journals keep up.
    private let isEmpty = Atomic(true)

    func publish(_ congestion: JournalCongestion?, of shard: ShardID) {
        journals.withLock {
            $0[shard] = congestion
            isEmpty.store($0.isEmpty, ordering: .relaxed)
        }
    }

    /// Whether the holder must wait for the journal of any shard other than `own`.
    func pause(_ holder: BudgetHolder, besides own: ShardID) -> Bool {
        !isEmpty.load(ordering: .relaxed)
            && journals.withLock { $0.contains { $0.key != own && $0.value.pauses(holder) } }
    }
}
