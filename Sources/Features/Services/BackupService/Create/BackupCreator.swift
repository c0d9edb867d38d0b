internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletCryptography
internal import MartletEnvironment
internal import MartletModel
internal import MartletOperations

/// Copies one instant of a running cluster into a `BackupWriter`.
///
/// The bulk of the records comes first, then the cut, the remaining records, the keyspaces and the groups.
/// In this order, retention and compaction have little time to remove records of the cut.
struct BackupCreator: Sendable {
    /// Thrown if a cut has found a move of the tenant's cache keys.
    private struct MoveInProgress: Error {
        let tenant: TenantRecord
    }

    /// How long a backup waits for moves of cache keys, during which rules and partitions disagree.
    private static let moveTimeout = Duration.seconds(600)

    /// The bulk is brought up to date until a round is this short, so that little is left after the cut.
    private static let shortRound = Duration.seconds(5)
    private static let roundsMax = 3

    private let cluster: ClusterAccess
    private let writer: BackupWriter
    private let job: JobProgress
    private let omissions = Omissions()
    private let parents: [String: BackupCatalog.Tenant]
    private var copiers: [TenantID: TopicsCopier] = [:]

    /// When the backup stops waiting for moves; nil until it has met one.
    private var moveDeadline: Runtime.Instant?

    /// The groups of the resources that the catalog lists as unavailable.
    private var unavailable: [UInt64] = []

    init(cluster: ClusterAccess, writer: BackupWriter, job: JobProgress) {
        self.cluster = cluster
        self.writer = writer
        self.job = job
        parents = Dictionary(writer.parent.tenants.map { ($0.name, $0) }) { first, _ in first }
    }

    mutating func run() async throws -> BackupSummary {
        let image = try await cluster.metadata()
        job.expect(
            parts: image.tenancy.tenants.flatMap {
                image.keyspaces(of: $0).map(\.group)
                    + image.topics(of: $0).flatMap(\.partitions).map(\.group)
            }
        )
        let catalog = try await copyOneInstant()
        for note in catalog.tenants.flatMap(\.omissions) { job.note(note) }
        let lacking = catalog.tenants.flatMap(\.lacking)
        job.update { $0.failures = Array(lacking.prefix(BackupJob.listedMax)) }
        return try await writer.finish(catalog, unavailable: lacking.isEmpty ? [] : unavailable)
    }

    /// `Omissions` and `moveDeadline` bound the number of cuts.
    private mutating func copyOneInstant() async throws -> BackupCatalog {
        while true {
            try await copyBulk()
            do {
                return try await ClusterCut.take(of: cluster, omissions) { try await copy($0) }
            } catch let move as MoveInProgress {
                while Runtime.now < moveDeadline ?? .now,
                    (try? await LiveCache(of: move.tenant, in: cluster))?.isMoving == true
                {
                    try await Runtime.sleep(for: .milliseconds(200))
                }
            } catch is Interference {
                try Task.checkCancellation()
            }
        }
    }

    private mutating func copyBulk() async throws {
        for _ in 0..<Self.roundsMax {
            let began = Runtime.now
            let image = try await cluster.metadata()
            for tenant in image.tenancy.tenants where !image.topics(of: tenant).isEmpty {
                var copier = copier(of: tenant)
                do {
                    try await copier.catchUp()
                } catch {
                    try await rethrow(error, unlessDeleted: tenant)
                }
                copiers[tenant.id] = copier
            }
            if began.duration(to: .now) < Self.shortRound { return }
        }
    }

    private func copier(of tenant: TenantRecord) -> TopicsCopier {
        let parent = parents[tenant.name]?.topics ?? []
        return copiers[tenant.id]
            ?? TopicsCopier(cluster, writer, job, omissions, of: tenant, parent: parent)
    }

    private func rethrow(_ error: any Error, unlessDeleted tenant: TenantRecord) async throws {
        try Task.checkCancellation()
        guard try await cluster.metadata().tenancy[tenant.id] == nil else { throw error }
    }

    private mutating func copy(_ cut: ClusterCut) async throws -> BackupCatalog {
        let (image, records) = (cut.image, cut.image.tenancy.tenants)
        try checkMoves(at: cut)
        unavailable = []
        var catalog = BackupCatalog()
        catalog.requiresAuthentication = image.tenancy.requiresAuthentication
        catalog.settings = image.clusterSettings.portable
        catalog.tenants = records.map { BackupCatalog.Tenant($0, in: image) }
        for (index, record) in records.enumerated() where !image.topics(of: record).isEmpty {
            try await copyTopics(of: record, at: cut, into: &catalog.tenants[index])
        }
        cut.session.send(.discard(cut.partitions.keys.sorted()))
        for (index, record) in records.enumerated() {
            try await copyKeyspaces(of: record, at: cut, into: &catalog.tenants[index])
        }
        try await copyGroups(at: cut, into: &catalog)
        return catalog
    }

    /// They come last, so that their memory does not add to that of the transfers.
    private mutating func copyGroups(
        at cut: ClusterCut,
        into catalog: inout BackupCatalog
    ) async throws {
        var (copier, inconsistency) = (GroupsCopier(at: cut, for: catalog), cut.inconsistency)
        for coordinator in cut.coordinators {
            do {
                try await copier.copy(coordinator, into: &catalog)
            } catch let interference as Interference {
                let cause = "a coordinator is offline: \(interference.cause)"
                try omissions.spoil(cut, by: .control, cause)
                inconsistency = inconsistency ?? cause
            }
            cut.session.send(.discard([coordinator]))
        }
        copier.finish(&catalog)
        guard let inconsistency else { return }
        for (index, tenant) in cut.image.tenancy.tenants.enumerated()
        where !cut.image.topics(of: tenant).isEmpty {
            catalog.tenants[index].inconsistency = inconsistency
            unavailable.append(GroupID.control.number)
        }
    }

    /// Throws `MoveInProgress`, or leaves out the cache of a tenant whose move takes too long.
    private mutating func checkMoves(at cut: ClusterCut) throws {
        for tenant in cut.image.tenancy.tenants {
            let keyspaces = cut.image.keyspaces(of: tenant).filter { $0.role != .plain }
            guard keyspaces.contains(where: { cut.keyspaces[$0.group]?.isMoving == true }) else {
                continue
            }
            let deadline = moveDeadline ?? Runtime.now + Self.moveTimeout
            moveDeadline = deadline
            guard Runtime.now >= deadline else { throw MoveInProgress(tenant: tenant) }
            for keyspace in keyspaces {
                omissions.add(keyspace.group, "cache keys were being moved")
            }
        }
    }

    private mutating func copyTopics(
        of record: TenantRecord,
        at cut: ClusterCut,
        into tenant: inout BackupCatalog.Tenant
    ) async throws {
        do {
            try await copier(of: record).finish(at: cut, into: &tenant)
        } catch {
            try await rethrow(error, unlessDeleted: record)
            throw Interference("tenant \(record.name) was deleted during the copy")
        }
        let copied = Set(tenant.topics.map(\.id))
        for topic in cut.image.topics(of: record) where !copied.contains(topic.id.text) {
            omit("topic \(topic.name)", topic.firstGroup, from: &tenant)
        }
    }

    private mutating func copyKeyspaces(
        of record: TenantRecord,
        at cut: ClusterCut,
        into tenant: inout BackupCatalog.Tenant
    ) async throws {
        let keyspaces = cut.image.keyspaces(of: record)
        let previous = Dictionary((parents[record.name]?.keyspaces ?? []).map { ($0.name, $0) }) {
            $1
        }
        let committed = keyspaces.flatMap { cut.keyspaces[$0.group]?.committed ?? [] }
        let copies = try await keyspaces.concurrentMap(limit: writer.transfers) {
            [self] in try await copy($0, at: cut, committed: committed, parents: previous)
        }
        for (keyspace, copy) in zip(keyspaces, copies) {
            guard let copy else {
                omit("keyspace \(keyspace.name)", keyspace.group, from: &tenant)
                continue
            }
            tenant.keyspaces.append(copy)
            let rules = cut.keyspaces[keyspace.group]?.rules.kvs.compactMap(CacheRule.init) ?? []
            let durable = rules.filter { !$0.partitions.isEmpty }
            if !durable.isEmpty { tenant.durablePrefixes = durable }
        }
        for rule in tenant.durablePrefixes ?? []
        where tenant.keyspaces(of: rule).count < rule.partitions.count {
            job.note("\(tenant.item(rule)) lacks some of its partitions")
        }
    }

    /// Nil if the keyspace is being imported, or is given up.
    private func copy(
        _ record: KeyspaceRecord,
        at cut: ClusterCut,
        committed: [ByteSlice],
        parents: [String: BackupCatalog.Keyspace]
    ) async throws -> BackupCatalog.Keyspace? {
        let group = record.group
        defer {
            job.finishPart(group)
            cut.session.send(.discard([group]))
        }
        guard omissions[group] == nil, cut.keyspaces[group]?.isImporting == false else {
            return nil
        }
        var keyspace = BackupCatalog.Keyspace(name: TenantName.localName(of: record.name))
        keyspace.replicas = record.policy.replicas
        keyspace.regions = record.policy.regions
        keyspace.leaderRegion = record.policy.leaderRegion
        var uploader = KeyspaceUploader(writer, parent: parents[keyspace.name])
        do {
            try await cut.session.read(
                group,
                committed: record.role == .durablePartition ? committed : nil,
                within: ClusterAccess.timeout * 4
            ) { try await uploader.append($0) }
        } catch let interference as Interference {
            try omissions.spoil(cut, by: group, interference.cause)
            return nil
        }
        try await uploader.finish(&keyspace)
        return keyspace
    }

    private mutating func omit(
        _ resource: String,
        _ group: GroupID,
        from tenant: inout BackupCatalog.Tenant
    ) {
        tenant.omitted = (tenant.omitted ?? []) + [resource]
        guard let reason = omissions[group] else { return }
        tenant.unavailable = tenant.unavailable ?? [:]
        tenant.unavailable?[resource] = reason
        unavailable.append(group.number)
    }
}

extension BackupCatalog.Tenant {
    /// Everything but the data.
    fileprivate init(_ record: TenantRecord, in image: MetadataImage) {
        self.init(name: record.name)
        (isSuspended, admins, regions) = (record.isSuspended, record.admins, record.regions)
        quotas = record.quotasByUser
        acls = record.acls.map { BackupCatalog.ACL(TenantACL($0)) }
        if !record.clientQuotas.isEmpty {
            clientQuotas = record.clientQuotas.map {
                .init(
                    user: $0.entity.user?.text,
                    client: $0.entity.client.text,
                    limits: $0.quotas.byName
                )
            }
        }
        if !record.access.isEmpty {
            userGroups = record.access.groups.map {
                .init(name: $0.name.text, members: $0.members.map(\.text))
            }
            revocations = record.access.revocations.map {
                .init(
                    id: "\($0.credential)",
                    revokedAt: $0.revokedAt,
                    user: $0.user?.text,
                    coversEarlier: $0.coversEarlier
                )
            }
        }
        for user in image.users(of: record) {
            let name = record.isDefault ? user.name : TenantName.localName(of: user.name)
            users[name] = user.credentials.map {
                BackupCatalog.Credential(
                    UserCredential(
                        mechanism: UInt32($0.mechanism.rawValue),
                        iterations: UInt32($0.iterations),
                        salt: $0.salt,
                        storedKey: $0.storedKey,
                        serverKey: $0.serverKey
                    )
                )
            }
        }
        for config in image.groupConfigs {
            guard let id = record.id.localID(of: config.group) else { continue }
            if groupSettings[id.text] == nil {
                groupSettings[id.text] = config.settings.byName
            } else {
                let entry = [id.text: config.settings.byName]
                lookalikeGroupSettings = (lookalikeGroupSettings ?? []) + [entry]
            }
        }
    }
}

extension TenantRecord {
    /// The quotas as `BackupCatalog.Tenant` has them.
    var quotasByUser: [String: [String: UInt64]] {
        var all: [String: [String: UInt64]] = [:]
        // The names are those of the Tenants service. In reverse, the entry that applies is written last.
        let listedNames = [UserQuotas.everyUser: "*", "*": "CN=*"]
        let ofUsers = userQuotas.reversed().map { (listedNames[$0.user] ?? $0.user, $0.quotas) }
        for (user, quotas) in ofUsers + [("", quotas)] {
            for kind in quotas.kinds { all[user, default: [:]][kind.name] = quotas[kind] }
        }
        return all
    }
}

extension Quotas {
    var byName: [String: UInt64] { kinds.reduce(into: [:]) { $0[$1.name] = self[$1] } }
}

extension [TopicSetting] {
    var byName: [String: String] { Dictionary(map { ($0.name, $0.value) }) { $1 } }

    /// The settings without the cluster's own state, which another cluster must never share.
    var portable: [String: String] { byName.filter { !InternalSetting.includes($0.key) } }
}
