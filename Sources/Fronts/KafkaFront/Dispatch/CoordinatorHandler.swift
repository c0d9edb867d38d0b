internal import MartletModel
internal import MartletNodeRuntime

/// A handler whose requests may name keys that the coordinators of several shards serve.
protocol CoordinatorHandler: RequestHandler, SendableMetatype {
    init(context: HandlerContext)
}

extension CoordinatorHandler {
    /// Runs `work` on each shard with the items that it coordinates, and rejoins the results in order.
    ///
    /// `key` gives the caller's group ID or transactional ID, and `work` returns one result per item.
    func scatter<Item: Sendable, Value: Sendable>(
        _ items: [Item],
        by key: (Item) -> ByteSlice,
        _ call: Call,
        _ work: @escaping @Sendable (Self, [Item], @escaping ([Value]) -> Void) -> Void,
        completion: @escaping ([Value]) -> Void
    ) {
        let routed = items.map {
            RequestedPartition(
                fields: $0,
                group: coordinators.coordinator(for: call.scope.storedID(key($0)))
            )
        }
        context.router.scatter(
            routed,
            { work(Self(context: $0.context), $1.map(\.fields), $2) },
            completion: completion
        )
    }

    /// Runs `work` on every shard, and passes on the results in the order of the shards.
    func onEachShard<Value: Sendable>(
        _ work: @escaping @Sendable (Self) -> Value,
        completion: @escaping ([Value]) -> Void
    ) {
        let results = ResultCollector(count: context.router.shardCount, completion: completion)
        for number in 0..<context.router.shardCount {
            context.router.call(ShardID(number), { $1(work(Self(context: $0.context))) }) {
                results.set($0, at: number)
            }
        }
    }
}
