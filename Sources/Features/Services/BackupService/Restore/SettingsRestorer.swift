internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletKafkaWire
internal import MartletModel
internal import MartletOperations

/// Adds a backup's cluster settings, group settings and quotas; what the cluster has set already stays.
struct SettingsRestorer {
    private let restorer: Restorer
    private var cluster: ClusterAccess { restorer.cluster }

    init(_ restorer: Restorer) { self.restorer = restorer }

    func restore(ofCluster settings: [String: String]) async throws {
        let current = try await cluster.metadata().clusterSettings.byName
        let added = try await add(settings, to: current, "cluster setting") { part in
            try await cluster.withStreams {
                try await $0.settings.setCluster(
                    part.sortedByName,
                    isDryRun: restorer.isDryRun
                )
            }
        }
        let name = ClusterConfigChange.principalRulesSetting
        if let rules = added[name] {
            restorer.report.changeAccess(["cluster setting \(name)=\(rules)"])
        }
    }

    /// Restores what could get in the way of the tenant's data, which may exceed a lowered quota.
    func restoreLimits(of tenant: BackupCatalog.Tenant) async throws {
        let image = try await cluster.metadata()
        let record = image.tenancy[name: tenant.name]
        let groups = [tenant.groupSettings] + (tenant.lookalikeGroupSettings ?? [])
        for (group, settings) in groups.flatMap(\.sortedByName) {
            let current = record.map {
                image.settings(ofGroup: $0.id.qualify(id: ByteSlice(group))).byName
            }
            try await add(settings, to: current ?? [:], "group \(tenant.qualify(group)): setting") {
                part in
                // In a dry run, the default tenant stands in for a new one.
                let id =
                    try restorer.isDryRun ? record?.id ?? .default : image.tenant(for: tenant).id
                try await cluster.withStreams(in: id) {
                    try await $0.settings.setGroup(
                        group,
                        part.sortedByName,
                        isDryRun: restorer.isDryRun
                    )
                }
            }
        }
        let existing = record?.quotasByUser ?? [:]
        for (user, quotas) in tenant.quotas.sortedByName {
            let name = user.isEmpty ? user : tenant.qualify(user)
            let subject = (user.isEmpty ? "tenant \(tenant.name)" : "user \(name)") + ": quota"
            let current = existing.first { ExactName($0.key) == ExactName(user) }?.value ?? [:]
            let added = try await add(quotas, to: current, subject) { part in
                guard !restorer.isDryRun else { return }
                // Earlier releases accepted higher values through Kafka's API; neither is ever reached.
                let limits = part.sortedByName.map {
                    QuotaLimit(name: $0.name, value: min($0.value, UInt64(Int64.max)))
                }
                _ = try await cluster.client().perform(
                    SetQuotasRequest(tenant: tenant.name, user: name, limits: limits)
                )
            }
            restorer.report.changeAccess(added.map { "\(subject) \($0.key)=\($0.value)" }.sorted())
        }
        for saved in tenant.clientQuotas ?? [] {
            let entity = ClientQuotas.Entity(user: saved.user, client: saved.client)
            let subject = "tenant \(tenant.name), \(entity): quota"
            let current = record?[client: entity]?.quotas.byName ?? [:]
            let added = try await add(saved.limits, to: current, subject) { part in
                guard !restorer.isDryRun else { return }
                var quotas = Quotas()
                for kind in ClientQuotas.kinds { quotas[kind] = part[kind.name] }
                try await cluster.client(in: image.tenant(for: tenant).id).perform(
                    QuotaChange(user: saved.user, client: saved.client, quotas, removed: [])
                )
            }
            restorer.report.changeAccess(added.map { "\(subject) \($0.key)=\($0.value)" }.sorted())
        }
    }

    /// Writes and returns the entries that `current` lacks; those that it has with another value are noted.
    @discardableResult
    private func add<Value: Equatable>(
        _ wanted: [String: Value],
        to current: [String: Value],
        _ subject: String,
        _ write: ([String: Value]) async throws -> Void
    ) async throws -> [String: Value] {
        for (name, value) in wanted.sortedByName {
            guard let kept = current[name], kept != value else { continue }
            restorer.job.note("\(subject) \(name) stays \(kept); the backup has \(value)")
        }
        var added = wanted.filter { current[$0.key] == nil }
        guard !added.isEmpty else { return added }
        do {
            // Some values are valid only together.
            try await cluster.retrying { try await write(added) }
        } catch {
            for (name, value) in added.sortedByName {
                let isSet = try await restorer.report.attempt("\(subject) \(name)") {
                    try await cluster.retrying { try await write([name: value]) }
                }
                if !isSet { added[name] = nil }
            }
        }
        return added
    }
}

extension Dictionary where Key == String {
    var sortedByName: [(name: String, value: Value)] {
        sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
    }
}
