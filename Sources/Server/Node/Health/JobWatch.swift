internal import MartletCacheFront
internal import MartletController
internal import MartletFormats
internal import MartletModel
internal import MartletMonitoring
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletOperations
internal import MartletResources
internal import MartletServices
internal import MartletSystemEnvironment

/// Polls a node's backups, cache flushes, durable prefixes, reloads and audit log for their conditions.
struct JobWatch: Sendable {
    private static let interval = Duration.seconds(2)

    /// How long a loss is reported: long enough for an alert to fire.
    private static let lossMinutes = 15

    let node: LocalNode
    let runtime: NodeRuntime
    let backups: BackupMetrics
    let cache: CacheNode
    let certificates: CertificateStore
    let tokens: OIDCVerifier?

    init(
        _ node: LocalNode,
        _ runtime: NodeRuntime,
        _ backups: BackupMetrics,
        _ cache: CacheNode,
        _ certificates: CertificateStore,
        _ tokens: OIDCVerifier?
    ) {
        (self.node, self.runtime, self.backups) = (node, runtime, backups)
        (self.cache, self.certificates, self.tokens) = (cache, certificates, tokens)
    }

    /// Returns when its task is cancelled.
    func run(reportingTo board: ConditionBoard) async {
        var partitions = PartitionWatch()
        var (lostWrites, droppedEvents) = (UInt64(0), UInt64(0))
        board.set(.plaintext, to: [certificates.plaintext?.condition])
        while (try? await Task.sleep(for: Self.interval)) != nil {
            board.set(.plaintext, to: [certificates.plaintext?.condition])
            board.set(.backups, to: [backups.condition])
            await reportReloads(to: board)
            board.set(.flushes, to: await flushConditions())
            if let image = await node.metadata() {
                let found = await partitions.poll(cache, in: image)
                let advice = await cache.splitAdvice.findings(on: cache).map {
                    Self.advice($0, in: image)
                }
                board.set(.durablePrefixes, to: found.map(Self.condition) + advice)
            }
            if lostWrites < cache.lostWriteCount {
                lostWrites = cache.lostWriteCount
                let finding = "acknowledged cache writes were lost, \(lostWrites) since its start"
                let fix = "use write-through for keys that must not be lost"
                let loss = Condition(.writeBack, .critical, finding, fix: fix)
                board.raise(.lostWrites, loss, forMinutes: Self.lossMinutes)
            }
            guard let (stalled, dropped) = await auditEventCounts() else { continue }
            let fix = "give the audit topic a leader and disk space; see docs/operations/audit.md"
            let stall = Condition(.audit, .warning, "\(stalled) events wait for the log", fix: fix)
            board.set(.auditLog, to: stalled > 0 ? [stall] : [])
            if droppedEvents < dropped {
                droppedEvents = dropped
                let finding = "audit events were dropped, \(dropped) since its start"
                let flood = "look for a flood with 'martlet audit list --outcome denied'"
                let loss = Condition(.audit, .warning, finding, fix: "\(flood), or \(fix)")
                board.raise(.droppedEvents, loss, forMinutes: Self.lossMinutes)
            }
        }
    }

    private func reportReloads(to board: ConditionBoard) async {
        let files = certificates.rejections.map { error -> Condition? in
            let finding =
                "it keeps its previous TLS files until it stops: \(error.failure): \(error.cause)"
            return Condition(.certificates, .warning, finding, fix: error.fix)
        }
        board.set(.tlsFiles, to: files)
        let fix = "check the issuer's key set; see docs/operations/users.md#oidc"
        let keys = await tokens?.keyProblem().map {
            Condition(.keyService, .warning, "cannot load the OIDC keys: \($0)", fix: fix)
        }
        board.set(.oidcKeys, to: [keys])
    }

    private func flushConditions() async -> [Condition] {
        let stalls = cache.stalledFlushes
        guard !stalls.isEmpty, !Task.isCancelled else { return [] }
        let tenancy = await node.metadata()?.tenancy
        return stalls.map { stall in
            Condition(
                .writeBack,
                .critical,
                "acknowledged cache writes (\(stall.keyCount)) cannot reach keyspace \(stall.keyspace)",
                fix: "do not stop the node before that keyspace accepts writes; "
                    + "see the checks keyspaces, storage-quotas and replication"
            ).about(nil, of: tenancy?[stall.tenant]?.name)
        }
    }

    private static func advice(_ found: SplitAdvice.Finding, in image: MetadataImage) -> Condition {
        let count = min(max(2 * found.partitionCount, 4), DurablePartition.countMax)
        return Condition(
            .hotPartitions,
            .warning,
            "a partition of durable prefix '\(found.prefix)' \(found.cause)",
            fix:
                "split it, unless one key or hash tag is the cause: see the plan of 'martlet cache prefix set "
                + "PREFIX --mode durable --partitions \(count) --dry-run'"
        ).about("prefix \(found.prefix)", of: image.tenancy[found.tenant]?.name)
    }

    private static func condition(of found: PartitionWatch.Finding) -> Condition {
        let names = LossPlan.excerpt(of: found.indexes.map(String.init))
        let help = "see docs/services/durable.md"
        guard let prefix = found.prefix else {
            return Condition(
                .keyspaces,
                .warning,
                "no cache prefix uses the partitions \(names) with the ID \(found.id)",
                fix:
                    "run 'martlet cache prefix restore PREFIX --id \(found.id) --partitions COUNT', "
                    + "or drop them ('martlet keyspace list --partitions'), unless a restore is unfinished; \(help)"
            ).about("durable \(found.id)", of: found.tenant)
        }
        return Condition(
            .integrity,
            .critical,
            "durable prefix '\(prefix)' rejects the keys of its missing partitions \(names)",
            fix: "run 'martlet cache prefix restore PREFIX' if they are in the trash, "
                + "or restore the prefix from a backup; \(help)"
        ).about("durable \(found.id)", of: found.tenant)
    }

    private func auditEventCounts() async -> (stalled: Int, dropped: UInt64)? {
        let (answers, reply) = AsyncStream.makeStream(of: (stalled: Int, dropped: UInt64).self)
        runtime.execute(on: .home, with: MeteringFront.self) { reply.yield($0.auditEventCounts) }
        return await answers.first { _ in true }
    }
}
