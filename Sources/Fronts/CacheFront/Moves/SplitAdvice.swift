internal import MartletCacheStore
public import MartletController
internal import MartletModel
internal import MartletOperations
internal import Synchronization

/// The partitions that this node leads and that have outgrown a core or a node, for `doctor`.
public final class SplitAdvice: Sendable {
    public struct Finding: Sendable {
        public let tenant: TenantID
        public let prefix: String
        public let partitionCount: Int
        public let cause: String
    }

    private struct Strain {
        let tenant: TenantID
        let partition: DurablePartition
        let since: Instant
        var latest: (at: Instant, cause: String)
    }

    /// Of each second; the log, the peers and the sockets take about as much again.
    private static let busyNanosecondsMax: UInt64 = 400_000_000
    private static let sustainedNanoseconds: UInt64 = 30_000_000_000

    /// A strain ends when it has not been seen for this long.
    private static let gapNanoseconds: UInt64 = 5_000_000_000

    private let strains = Mutex<[Strain]>([])

    /// Takes a partition's last second; `memoryShare` is of the node's memory, or zero if all nodes have a replica.
    func observe(
        _ partition: DurablePartition,
        of tenant: TenantID,
        busyNanoseconds: UInt64,
        memoryShare: Double,
        at now: Instant
    ) {
        let isBusy = busyNanoseconds > Self.busyNanosecondsMax
        // Keys may take three eighths.
        guard isBusy || memoryShare > 3 / 16 else { return }
        let cause = isBusy ? "keeps a core busy" : "takes over half of a node's memory for keys"
        strains.withLock { strains in
            strains.removeAll { now > $0.latest.at + Self.gapNanoseconds }
            if let index = strains.firstIndex(where: {
                $0.tenant == tenant && $0.partition == partition
            }) {
                strains[index].latest = (now, cause)
            } else {
                strains.append(
                    Strain(tenant: tenant, partition: partition, since: now, latest: (now, cause))
                )
            }
        }
    }

    /// At most one for each prefix that can still be split.
    public func findings(on node: CacheNode) async -> [Finding] {
        let now = node.now().instant
        var found: [Finding] = []
        for strain in strains.withLock({ $0 })
        where now <= strain.latest.at + Self.gapNanoseconds
            && now >= strain.since + Self.sustainedNanoseconds
        {
            let rules = await node.views?.loaded(of: strain.tenant)?.view.rules ?? []
            guard let rule = rules.first(where: { $0.durable?.id == strain.partition.prefixID }),
                let count = rule.partitions, count < DurablePartition.countMax,
                !found.contains(where: { $0.tenant == strain.tenant && rule.isAt($0.prefix) })
            else { continue }
            found.append(
                Finding(
                    tenant: strain.tenant,
                    prefix: rule.prefix,
                    partitionCount: count,
                    cause: strain.latest.cause
                )
            )
        }
        return found
    }
}
