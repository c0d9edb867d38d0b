internal import MartletModel

/// The cluster's keyspaces, indexed by name and by group, with the load that they put on each node.
///
/// Everything else is a function of `byName`, so equal keyspaces make equal tables.
struct KeyspaceTable: Sendable, Equatable {
    private struct Alias: KeyedRecord {
        var key: GroupID
        var keyspace: String
    }

    private(set) var byName: SortedRecords<KeyspaceRecord> = []
    private var byGroup: SortedRecords<Alias> = []

    /// Of the placed keyspaces.
    private(set) var loads = ReplicaLoads([])

    private(set) var totals = TenantTotals()

    /// The number of other keyspaces that each node is to lead; no entry is zero.
    private(set) var unplacedLeads: [NodeID: Int] = [:]

    subscript(group: GroupID) -> KeyspaceRecord? {
        byGroup[key: group].flatMap { byName[key: $0.keyspace] }
    }

    /// The placed keyspaces' groups, in name order.
    var placedGroups: [ReplicatedGroup] {
        totals.all.unplacedCount == byName.count ? [] : byName.compactMap(\.placed)
    }

    func replicaCount(on node: NodeID) -> Int {
        loads[node].holds + loads[node].leaving + totals.all.unplacedCount
    }

    /// Inserts a keyspace, or replaces the one with its name.
    mutating func put(_ keyspace: KeyspaceRecord) {
        remove(keyspace.name)
        byName.put(keyspace)
        totals.add(keyspace.totals, of: keyspace.name)
        byGroup.put(Alias(key: keyspace.group, keyspace: keyspace.name))
        if let group = keyspace.placed {
            loads.add([group])
        } else if let leader = keyspace.preferredLeader ?? keyspace.founders.first {
            unplacedLeads[leader, default: 0] += 1
        }
    }

    mutating func remove(_ name: String) {
        guard let keyspace = byName[key: name] else { return }
        byName.remove(name)
        totals.add(keyspace.totals, of: name, times: -1)
        byGroup.remove(keyspace.group)
        if let group = keyspace.placed {
            loads.remove([group])
        } else if let leader = keyspace.preferredLeader ?? keyspace.founders.first,
            let count = unplacedLeads[leader]
        {
            unplacedLeads[leader] = count > 1 ? count - 1 : nil
        }
    }
}
