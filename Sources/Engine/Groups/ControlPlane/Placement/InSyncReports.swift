internal import MartletController
public import MartletModel

/// A leader's in-sync replicas, for those of its groups that are moving or have a lagging follower.
///
/// It travels as a peer note: its `ShardNoteKind`, a count, then each group's ID and list of nodes.
public struct InSyncReport: Equatable, Sendable {
    var nodesByGroup: [GroupID: [NodeID]]

    public init(_ nodesByGroup: [GroupID: [NodeID]] = [:]) { self.nodesByGroup = nodesByGroup }

    public init(decoding note: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(note)
        guard try reader.byte() == ShardNoteKind.inSyncReplicas.rawValue else {
            throw .malformed("not an in-sync report")
        }
        nodesByGroup = [:]
        let limit = Controller.partitionsMax + Controller.coordinatorsMax
        for _ in 0..<(try MetadataLayouts.count(max: limit).read(&reader)) {
            let group = GroupID(try reader.integer())
            nodesByGroup[group] = try MetadataLayouts.nodeIDs.read(&reader)
        }
    }

    public var encoded: ByteSlice {
        var writer = ByteWriter()
        writer.byte(ShardNoteKind.inSyncReplicas.rawValue)
        writer.varint(UInt64(nodesByGroup.count))
        for (group, nodes) in nodesByGroup.sorted(by: { $0.key < $1.key }) {
            writer.integer(group.number)
            MetadataLayouts.nodeIDs.write(nodes, &writer)
        }
        return writer.slice
    }
}

/// The latest report of each node, including this one.
///
/// A healthy cluster sends none. Reports are advisory: no acknowledgement depends on them.
struct InSyncReports {
    private var reports: [NodeID: (report: InSyncReport, at: Tick)] = [:]

    /// Stores a report, and returns false if both it and the previous one are empty.
    @discardableResult
    mutating func store(_ report: InSyncReport, from node: NodeID, at now: Tick) -> Bool {
        guard !report.nodesByGroup.isEmpty else { return reports.removeValue(forKey: node) != nil }
        reports[node] = (report, now)
        return true
    }

    /// Drops reports that were not repeated; the empty report that ends a series may have been lost.
    mutating func expire(at now: Tick) {
        let lifetime =
            ControlPlaneLimits.ticksBetweenLagChecks * ControlPlaneLimits.reportsMissedMax
        reports = reports.filter { now <= $0.value.at + lifetime }
    }

    func replicas(of group: GroupID, ledBy leader: NodeID) -> [NodeID]? {
        reports[leader]?.report.nodesByGroup[group]
    }
}
