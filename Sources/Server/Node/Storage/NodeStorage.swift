internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletStorage
internal import MartletSystemEnvironment

/// The recovered storage of all of a node's shards.
struct NodeStorage: Sendable {
    let map: ShardMap

    /// Indexed by shard.
    let shards: [RecoveredStorage]
    let layout: DiskLayout
    let resources: NodeResources
    let watermarks: JournalWatermarks

    /// Recovers the shards in parallel, and adds new ones if the configuration asks for more.
    static func recover(
        for configuration: NodeConfiguration,
        in directory: DataDirectory,
        cipher: DataCipher?,
        log: Log
    ) async throws(CLIError) -> NodeStorage {
        let recorded = ShardMap(directory.shards)
        let count = max(recorded.count, configuration.shardCount ?? 1)
        let layout = try DiskLayout(configuration, shardCount: count)
        let stored = try StoredNode(configuration, in: directory, log: log)
        let plan = RecoveryPlan(stored: stored, cipher: cipher, shardCount: count, layout: layout)
        var shards = try await recover(0..<recorded.count, by: plan)
        if count > recorded.count {
            try grow(directory, to: count, from: shards)
            let fields: [LogRecord.Field] = [
                .number("from", UInt64(recorded.count)), .number("to", UInt64(count)),
            ]
            log.tell(LogRecord(.info, "added shards", fields))
            shards += try await recover(recorded.count..<count, by: plan)
        }
        return NodeStorage(
            map: ShardMap(directory.shards),
            shards: shards,
            layout: plan.layout,
            resources: NodeResources(
                shardCount: count,
                diskReserveBytes: plan.layout.reserveBytes,
                keyMemory: KeyMemory(
                    node: configuration.id,
                    limitBytes: configuration.memory.keyBytes,
                    pools: configuration.pools
                ),
                partitionStateBytes: configuration.memory.partitionStateBytes,
                pools: configuration.pools
            ),
            watermarks: plan.watermarks
        )
    }

    /// If several shards fail, the error is that of the lowest.
    private static func recover(
        _ numbers: Range<Int>,
        by plan: RecoveryPlan
    ) async throws(CLIError) -> [RecoveredStorage] {
        let tasks = numbers.map { number in
            Task { () -> Result<RecoveredStorage, CLIError> in
                do throws(CLIError) {
                    return .success(try await RecoveredStorage.recover(ShardID(number), by: plan))
                } catch {
                    return .failure(error)
                }
            }
        }
        var results: [Result<RecoveredStorage, CLIError>] = []
        for task in tasks { results.append(await task.value) }
        return try results.map { (result) throws(CLIError) in try result.get() }
    }

    private static func grow(
        _ directory: DataDirectory,
        to count: Int,
        from shards: [RecoveredStorage]
    ) throws(CLIError) {
        // A group that the damage has hidden would start empty on another shard, and could vote.
        guard !shards.contains(where: \.isDamaged) else {
            throw CLIError(
                failure: "cannot add shards to \(directory.path)",
                cause: "it has damaged data, so not all of its groups are known",
                fix: "start with --shards \(shards.count) until the node is repaired "
                    + "and a start no longer reports corrupt data, or replace the node; "
                    + "see docs/operations/capacity.md#shards"
            )
        }
        do throws(DataDirectoryError) {
            try directory.grow(to: count, after: shards.map(\.lastGroup).reduce(.lastReserved, max))
        } catch {
            throw error.complaint
        }
    }
}

extension ShardMap {
    init(_ layout: ShardLayout) {
        let ranges = layout.ranges.map {
            ShardMap.Range(firstGroup: $0.firstGroup, shardCount: $0.shardCount)
        }
        guard let map = ShardMap(ranges: ranges) else { preconditionFailure("invalid \(layout)") }
        self = map
        spreadsCoordinators = layout.spreadsCoordinators
    }
}
