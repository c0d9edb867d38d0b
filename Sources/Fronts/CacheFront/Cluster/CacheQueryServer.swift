internal import MartletCacheStore
internal import MartletController
internal import MartletEnvironment
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

extension CacheFront {
    /// Answers the query that precedes the deletion of a keyspace or tenant, on the home shard.
    func answer(_ query: CacheQuery, reply: @escaping (CacheQuery.Response) -> Void) {
        let (node, post, number) = (node, router.poster, queryReplies.add(reply))
        let work = Runtime.task {
            let response = CacheQuery.Response(await node.prefixes(for: query))
            post { $0.queryReplies.take(number)?(response) }
        }
        Runtime.task {
            try? await Runtime.sleep(for: .nanoseconds(Limits.queryNanoseconds))
            work.cancel()
        }
    }
}

extension CacheNode {
    fileprivate func prefixes(for query: CacheQuery) async -> [String]? {
        if let keyspace = query.keyspace {
            // The sender may just have changed the rules.
            suspendRules(of: query.tenant)
            let snapshot = try? await views?.current(as: .maintenance(in: query.tenant), from: "")
            return snapshot?.view.rules.filter { $0.keyspace == keyspace }.map(\.prefix)
        }
        return await flush(query.tenant)
    }
}
