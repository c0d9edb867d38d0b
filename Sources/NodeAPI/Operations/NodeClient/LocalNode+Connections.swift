internal import MartletGroups
public import MartletModel
public import MartletNodeRuntime

extension LocalNode {
    /// Sends the query to each node, and returns the answers of those that gave one.
    public func connections(
        _ query: ConnectionQuery,
        at nodes: [NodeID]
    ) async -> [NodeID: ConnectionList] {
        let (answers, sink) = AsyncStream.makeStream(of: (NodeID, ConnectionList?).self)
        execute { runtime in
            for node in nodes {
                var query = query
                if node != runtime.shard.node { query.spared = 0 }
                runtime.peers.call(query, at: node, attempts: 2) { sink.yield((node, $0)) }
            }
        }
        return await answers.prefix(nodes.count).reduce(into: [:]) { $0[$1.0] = $1.1 }
    }
}
