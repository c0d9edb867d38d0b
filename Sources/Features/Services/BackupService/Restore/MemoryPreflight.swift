internal import FoundationEssentials
internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletGroups
internal import MartletHost
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations
internal import MartletStorage
internal import MartletStreams

/// Refuses what the nodes have no memory for, before the restore has replaced anything.
///
/// Once begun, a restore is exempt from the coordinators' budget, and cannot split a batch.
struct MemoryPreflight {
    /// More than a chunk can have besides its last batch, with what it carries over from the one before.
    private static let precedingBytesMax = BackupLimits.chunkBytes / 2 * 3

    let restorer: Restorer
    let image: MetadataImage

    /// Reports and returns the topics that have a batch which a broker would not accept.
    func topicsWithLargeBatches(in catalog: BackupCatalog) async throws -> Set<String> {
        let hasTenants = image.tenancy.dividesBudgets || catalog.tenants.count > 1
        let bytesMax = MemoryPools.produceBytesMax(
            ofTotal: max(image.smallestMemoryBytes, MemoryPools.totalBytesMin),
            isDivided: hasTenants
        )
        var refused: Set<String> = []
        for tenant in catalog.tenants {
            for topic in tenant.topics {
                let fits = try await restorer.report.attempt(tenant.item(topic)) {
                    for partition in topic.partitions { try await check(partition, bytesMax) }
                }
                if !fits { refused.insert(tenant.item(topic)) }
            }
        }
        return refused
    }

    /// Fails unless the groups' offsets fit beside the node's state, which includes those in the trash.
    func checkOffsets(in catalog: BackupCatalog) async throws {
        let needed = catalog.tenants.reduce(0) { $0 + offsetBytes(of: $1) }
        let free = await restorer.cluster.onHomeShard { home, reply in
            reply(home.shard.pools.state.freeBytes)
        }
        guard let free else { throw CancellationError() }
        guard needed > free else { return }
        throw CLIError(
            failure: "nothing was restored, because the groups' offsets do not fit in memory",
            cause: "they take \(needed) bytes and the node has \(free) free; "
                + "a replaced topic keeps its own offsets in the trash",
            fix: "raise --memory, restore fewer topics, or delete unused groups, "
                + "or delete and purge the topics instead of replacing them"
        )
    }

    /// Reads only the chunks whose size does not tell, since a chunk ends with the batch that fills it.
    private func check(_ partition: BackupCatalog.Partition, _ bytesMax: Int) async throws {
        let tooLarge = CLIError(
            failure: "it has a batch above \(bytesMax) bytes",
            cause: "a node takes at most 1/16 of its memory at once, or 1/32 with several tenants",
            fix: "raise --memory"
        )
        let reader = restorer.reader
        let suspects = partition.chunks.filter { reader.size(of: [$0]) > bytesMax }
        if suspects.contains(where: { reader.size(of: [$0]) > bytesMax + Self.precedingBytesMax }) {
            throw tooLarge
        }
        try await reader.forEach(suspects) { _, bytes in
            let batches = try partition.restoredBatches(in: bytes)
            if batches.contains(where: { $0.bytes.count > bytesMax }) { throw tooLarge }
        }
    }

    /// Unfinished topics do not count, because an earlier attempt may have written their offsets.
    private func offsetBytes(of tenant: BackupCatalog.Tenant) -> Int {
        let topics = Set(
            tenant.topics.map(\.name).filter {
                image.topics[key: tenant.qualify($0)]?.isUnfinished != true
            }
        )
        return tenant.groups.reduce(0) { sum, group in
            let offsets = group.offsets.filter { topics.contains($0.topic) }
            guard !offsets.isEmpty else { return sum }
            let commits = offsets.map {
                OffsetCommit(
                    place: .init(topic: ByteSlice($0.topic), partition: $0.partition),
                    offset: Offset($0.offset),
                    metadata: ByteSlice([UInt8]($0.metadata))
                )
            }
            return sum + CoordinatorItem.bytes(ofGroup: ByteSlice([UInt8](group.id)), with: commits)
        }
    }
}
