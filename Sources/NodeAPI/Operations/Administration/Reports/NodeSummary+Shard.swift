internal import MartletController
public import MartletGroups
public import MartletModel

extension NodeSummary {
    /// Summarizes every member, and every former member that some group still includes.
    public static func all(on shard: Shard) -> [NodeSummary] {
        guard let image = shard.metadata else { return [] }
        var replicaCounts: [NodeID: Int64] = [:]
        var inSync: [NodeID: Int64] = [:]
        var offline: [NodeID: Int64] = [:]
        let down = shard.downMembers
        for group in image.placedGroups {
            let isOffline = !image.hasMajority(group, down: down)
            for node in group.holders {
                replicaCounts[node, default: 0] += 1
                if isOffline { offline[node, default: 0] += 1 }
            }
            for node in shard.inSyncReplicas(of: group) { inSync[node, default: 0] += 1 }
        }
        let former = image.removed.map(\.id).filter {
            replicaCounts[$0] != nil || shard.peers.contains($0)
        }
        return (image.members.map(\.id) + former).map { node in
            NodeSummary(
                id: node.number,
                isDown: shard.isDown(node),
                isLeaving: image.isLeaving(node),
                isRemoved: former.contains(node),
                replicas: replicaCounts[node] ?? 0,
                inSync: inSync[node] ?? 0,
                offline: offline[node] ?? 0,
                votes: former.contains(node) ? Int64(shard.groupsWith(voteOf: node)) : 0,
                broker: Int64(max(0, image.node(node)?.broker.number ?? 0)),
                region: image.region(of: node) ?? "",
                rack: image.node(node)?.rack ?? "",
                isDrained: image.isDrained(node)
            )
        }
    }
}
