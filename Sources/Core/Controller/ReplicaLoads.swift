internal import MartletModel

/// How many of the placed groups each node is to hold, and how many to lead.
///
/// Follows from the topics and coordinators of the same image; counted along with them, as to go through all
/// of them for each new topic would take longer with each.
struct ReplicaLoads: Sendable, Equatable {
    struct Load: Sendable, Equatable {
        var leads = 0
        var holds = 0

        /// Replicas that are moving away and not counted in `holds`.
        var leaving = 0
    }

    /// Of nodes that hold anything.
    private var byNode: [NodeID: Load] = [:]

    init(_ groups: [ReplicatedGroup]) { add(groups) }

    subscript(node: NodeID) -> Load { byNode[node] ?? Load() }

    mutating func add(_ groups: [ReplicatedGroup]) {
        for group in groups { count(group, by: 1) }
    }

    mutating func remove(_ groups: [ReplicatedGroup]) {
        for group in groups { count(group, by: -1) }
    }

    private mutating func count(_ group: ReplicatedGroup, by difference: Int) {
        for node in group.replicas {
            change(node) { load in
                load.holds += difference
                if node == group.replicas.first { load.leads += difference }
            }
        }
        for node in group.moves.leaving { change(node) { $0.leaving += difference } }
    }

    private mutating func change(_ node: NodeID, _ body: (inout Load) -> Void) {
        var load = self[node]
        body(&load)
        byNode[node] = load == Load() ? nil : load
    }
}
