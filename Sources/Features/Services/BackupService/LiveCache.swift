internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletHost
internal import MartletModel
internal import MartletResources

/// A tenant's cache rules at one revision, and what backups and restores need to know of its keys.
struct LiveCache: Sendable {
    private static let keysPerPage: Int64 = 4_096

    /// Sorted by prefix.
    private(set) var rules: [CacheRule] = []

    /// Whether keys are on their way to other partitions.
    private(set) var isMoving = false

    /// Changes whenever a move begins or ends.
    private(set) var layoutRevision: Int64 = 0

    private var revision: Int64 = 0
    private let tenant: TenantRecord
    private let cluster: ClusterAccess

    init(of tenant: TenantRecord, in cluster: ClusterAccess) async throws {
        (self.tenant, self.cluster) = (tenant, cluster)
        let name = SystemKeyspaceName.cache.rawValue
        guard try await cluster.metadata().keyspace(named: tenant.qualify(name)) != nil else {
            return
        }
        // Only a direct write can store more than the limit.
        let request = RangeRequest(
            key: CacheRule.layoutKey,
            rangeEnd: CacheRule.keys.upperBound,
            limit: Int64(2 * CachePrefixResource.countMax)
        )
        let response = try await cluster.retrying {
            try await cluster.keyspace(name, in: tenant.id).call(request)
        }
        (rules, revision) = (
            response.kvs.compactMap(CacheRule.init), response.header?.revision ?? 0
        )
        guard let layout = response.kvs.first(where: { $0.key == CacheRule.layoutKey }) else {
            return
        }
        (isMoving, layoutRevision) = (CacheRule.hasMove(inLayout: layout.value), layout.modRevision)
    }

    /// Whether it is the rule that any command creates, and nothing was ever written to its partition.
    func isUnusedDefault(_ rule: CacheRule?) async throws -> Bool {
        guard let rule, rule.isDefault else { return false }
        let name = DurablePartition.ofDefault.keyspaceName
        guard try await cluster.metadata().keyspace(named: tenant.qualify(name)) != nil else {
            return true
        }
        return try await cluster.retrying {
            try await cluster.revision(of: name, in: tenant.id) ?? 0 <= 1
        }
    }

    /// The innermost durable rule around a prefix, if it matters and has keys under that prefix.
    func ruleWithKeys(
        of rule: CacheRule,
        if matters: (CacheRule) -> Bool
    ) async throws -> CacheRule? {
        guard let home = rules.last(where: { !$0.partitions.isEmpty && $0.encloses(rule) }),
            matters(home)
        else { return nil }
        for partition in home.partitions
        where try await hasKeys(of: rule, in: partition) {
            return home
        }
        return nil
    }

    /// Accompanies a change that takes a prefix back in time.
    var restoreMark: PutRequest { CacheRule.restoreMark(at: revision) }

    /// Changes the rules in one transaction, unless one has been written or a move has begun since.
    func change(_ changes: [RequestOp.Request]) async throws {
        let isUnchanged = Compare(
            result: .less,
            target: .mod,
            key: CacheRule.layoutKey,
            targetUnion: .modRevision(max(1, revision) + 1),
            rangeEnd: CacheRule.keys.upperBound
        )
        let request = TxnRequest(
            compare: [isUnchanged],
            success: changes.map { RequestOp(request: $0) }
        )
        let api = try await cluster.keyspace(SystemKeyspaceName.cache.rawValue, in: tenant.id)
        guard !isMoving, try await api.call(request).succeeded else {
            throw CLIError.prefixesAreChanging
        }
    }

    /// Deletes some records of former rules whose partitions have left the trash.
    func uselessRemovals(in image: MetadataImage) async throws -> [RequestOp.Request] {
        let left: Set<ByteSlice> = Set(
            image.keyspaces(of: tenant, includingDeleted: true).compactMap(\.partition)
                .map { CacheRule.removalKey(of: $0.prefixID) }
        )
        let request: RangeRequest = RangeRequest(
            key: CacheRule.removalKeys.lowerBound,
            rangeEnd: CacheRule.removalKeys.upperBound,
            limit: Self.keysPerPage,
            keysOnly: true
        )
        let stored: [KeyValue] = try await cluster.retrying {
            try await cluster.keyspace(SystemKeyspaceName.cache.rawValue, in: tenant.id).call(
                request
            ).kvs
        }
        return stored.filter { !left.contains($0.key) }.prefix(CachePrefixResource.countMax)
            .map { .requestDeleteRange(DeleteRangeRequest(key: $0.key)) }
    }

    private func hasKeys(
        of rule: CacheRule,
        in partition: DurablePartition
    ) async throws -> Bool {
        let name = partition.keyspaceName
        guard try await cluster.metadata().keyspace(named: tenant.qualify(name)) != nil else {
            return false
        }
        var request = RangeRequest(
            key: CacheRule.keyRows.lowerBound,
            rangeEnd: CacheRule.keyRows.upperBound,
            limit: Self.keysPerPage,
            keysOnly: true
        )
        while true {
            let page = try await cluster.retrying { [request] in
                try await cluster.keyspace(name, in: tenant.id).call(request)
            }
            if page.kvs.contains(where: { rule.covers(row: $0.key) }) { return true }
            guard page.more, let last = page.kvs.last else { return false }
            request.key = ByteSlice(last.key.array + [0])
        }
    }
}

extension CacheRule {
    /// Only a backed prefix leaves out the databases after the first.
    var isBacked: Bool {
        let inSecondDatabase: [UInt8] = Self.keyRows.lowerBound.array + [1, 0, 0, 0, 0, 0, 0]
        return !covers(row: ByteSlice(inSecondDatabase + Array(prefix.utf8)))
    }

    /// Whether the other's prefix begins with this one, or equals it.
    func encloses(_ other: CacheRule) -> Bool { other.prefix.utf8.starts(with: prefix.utf8) }

    func refusal(_ cause: String, fix: String) -> CLIError {
        CLIError(failure: "the cache prefix '\(prefix)' was not restored", cause: cause, fix: fix)
    }
}

extension CLIError {
    static let prefixesAreChanging = CLIError(
        failure: "the cache's prefixes were left as they are",
        cause: "another request is changing them",
        fix: "try again when 'martlet cache prefix list' shows no move"
    )
}
