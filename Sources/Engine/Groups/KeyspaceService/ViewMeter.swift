internal import MartletController
internal import MartletKeyspace
internal import MartletModel

/// Keeps an upper bound on the memory of a service's view, from the live entries of its keyspace.
///
/// It needs no loaded view, so a write can be admitted on behalf of every node.
final class ViewMeter {
    /// The cost of each live key, as of a position in the history.
    private struct Ledger {
        var costs: [ByteSlice: Int] = [:]
        var total = 0
        var position = ChangePosition()

        mutating func follow(_ keyspace: Keyspace, _ cost: ViewCost) {
            var cursor: ChangePosition? = position
            while let start = cursor {
                // A system keyspace has no value files, so its index has every value.
                let page = keyspace.indexRecords(from: start, limit: 1_024)
                for record in page.records.lazy.map(\.record) where record.position > position {
                    let new = record.isTombstone ? nil : cost.of(record.key, record.value)
                    total += (new ?? 0) - (costs[record.key] ?? 0)
                    costs[record.key.compacted] = new
                    position = record.position
                }
                cursor = page.next
            }
            if costs.capacity > 4 * costs.count { costs = [:].merging(costs) { $1 } }
        }
    }

    private let cost: ViewCost
    private var live = Ledger()
    private var imported: (id: UInt64, ledger: Ledger)?

    /// Nil unless the group is a system keyspace.
    init?(of group: GroupID, in image: MetadataImage) {
        guard let name = image.keyspace(of: group)?.name,
            let service = SystemKeyspaceName(rawValue: TenantName.localName(of: name))
        else { return nil }
        cost = ViewCost(service: service)
    }

    var byteCount: Int { live.total + (imported?.ledger.total ?? 0) }

    /// Counts the changes since the last call; it must be called before a compaction discards them.
    func follow(_ keyspace: Keyspace) {
        live.follow(keyspace, cost)
        guard case .running(let pending) = keyspace.importState else {
            imported = nil
            return
        }
        if imported?.id != pending.id { imported = (pending.id, Ledger()) }
        imported?.ledger.follow(pending.content, cost)
    }

    /// Starts again, for a keyspace whose history has been replaced.
    func reset() { (live, imported) = (Ledger(), nil) }

    /// The most that the command adds to `byteCount`.
    func growth(by command: KeyspaceCommand) -> Int {
        switch command {
        case .put(let put): return growth(put.key, put.value, in: live)
        case .txn(let request), .mirrorTxn(let request): return growth(by: request)
        case .importKeyspace(let request), .restoreKeyspace(let request),
            .replaceKeyspace(let request), .mirrorImport(let request):
            let newest = Dictionary(request.addedItems.versions.map { ($0.key, $0.value) }) { $1 }
            return newest.sorted { $0.key < $1.key }.reduce(0) {
                $0 + growth($1.key, $1.value, in: imported?.ledger)
            }
        default: return 0
        }
    }

    private func growth(by request: TxnRequest) -> Int {
        (request.success + request.failure).reduce(0) { sum, operation in
            switch operation.request {
            case .requestPut(let put): sum + growth(put.key, put.value, in: live)
            case .requestTxn(let nested): sum + growth(by: nested)
            case .requestRange, .requestDeleteRange, nil: sum
            }
        }
    }

    private func growth(_ key: ByteSlice, _ value: ByteSlice, in ledger: Ledger?) -> Int {
        max(0, cost.of(key, value) - (ledger?.costs[key] ?? 0))
    }
}
