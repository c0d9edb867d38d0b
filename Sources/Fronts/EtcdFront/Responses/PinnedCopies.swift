internal import MartletController
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime

/// The copies of keyspaces that paused responses keep, with the values that were cached in each.
///
/// Ranges share a copy until a compaction, and each snapshot has its own. A client that stops reading could
/// therefore keep any number of caches in memory.
struct PinnedCopies {
    private enum Name: Hashable {
        case shared(GroupID, Revision, compactedAt: Revision)
        case own(SlotID)
    }

    private struct Copy {
        let byteCount: Int
        let holder: BudgetHolder
        var calls: [Call] = []
    }

    /// Oldest first.
    private var copies: [Copy] = []
    private var indexes: [Name: Int] = [:]

    /// Adds the copy of a call that is younger than those before it.
    mutating func add(_ keyspace: Keyspace, isShared: Bool, of call: Call) {
        let name: Name =
            isShared
            ? .shared(call.group, keyspace.revision, compactedAt: keyspace.compactRevision)
            : .own(call.id)
        let index = indexes[name] ?? copies.count
        if index == copies.count {
            indexes[name] = index
            copies.append(Copy(byteCount: keyspace.cachedByteCount, holder: call.holder))
        }
        copies[index].calls.append(call)
    }

    /// The calls that must end for the copies to fit: the oldest ones of the holder that keeps the most.
    ///
    /// Two copies always fit, although a busy cache exceeds its budget.
    func excess(over limit: Int) -> [Call] {
        var (rest, ended) = (copies.filter { $0.byteCount > 0 }, [Call]())
        var total = rest.reduce(0) { $0 + $1.byteCount }
        var bytesByHolder: [BudgetHolder: Int] = [:]
        for copy in rest { bytesByHolder[copy.holder, default: 0] += copy.byteCount }
        while total > limit, rest.count > 2 {
            let amounts = rest.map { bytesByHolder[$0.holder] ?? 0 }
            let copy = rest.remove(at: amounts.firstIndex(of: amounts.max() ?? 0) ?? 0)
            total -= copy.byteCount
            bytesByHolder[copy.holder]? -= copy.byteCount
            ended += copy.calls
        }
        return ended
    }
}
