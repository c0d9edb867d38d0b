internal import MartletAPIKit
internal import MartletAdministration
internal import MartletBytes
internal import MartletClientCore
internal import MartletCryptography
internal import MartletKeyspaceModel
internal import MartletNodeClient
internal import MartletResources

// Translations of the API's resources into operations, for the routes and for `apply`.
extension NodeClient {
    func create(_ topic: TopicResource, isDryRun: Bool = false) async throws {
        var operation = CreateTopic(ByteSlice(topic.name))
        operation.partitions = topic.partitions.map { Int($0) }
        operation.replicas = topic.replicas.map { Int($0) }
        operation.settings = (topic.settings ?? [:]).sorted { $0.key < $1.key }.map {
            ($0.key, $0.value)
        }
        operation.isDryRun = isDryRun
        try await perform(operation)
    }

    func update(_ topic: TopicUpdate, isDryRun: Bool = false) async throws {
        try TopicResource(name: topic.name, settings: topic.settings.mapValues { $0 ?? "" })
            .validate()
        let name = ByteSlice(topic.name)
        let edits = topic.settings.sorted { $0.key < $1.key }.map {
            (name: $0.key, operation: $0.value.map(SettingEdit.set) ?? SettingEdit.delete)
        }
        if !edits.isEmpty { try await perform(ConfigureTopic(name, edits, isDryRun: isDryRun)) }
        if let count = topic.partitions {
            try await perform(GrowTopic(name, to: Int(count), isDryRun: isDryRun))
        }
    }

    /// Sets the given quotas of a tenant or of one of its users, and removes those that are nil.
    func update(
        quotas: [String: UInt64?],
        tenant: String,
        user: String?
    ) async throws -> TenantSummary {
        let removed = quotas.filter { $0.value == nil }.keys.sorted()
        return try await perform(
            SetQuotasRequest(
                tenant: tenant,
                user: user ?? "",
                limits: quotas.compactMapValues(\.self).limits,
                removed: removed
            )
        )
    }

    /// Replaces the lists that are not nil.
    func updateTenant(_ name: String, admins: [String]?, regions: [String]?) async throws {
        try await perform(UpdateTenantRequest(name, admins: admins, regions: regions))
    }

    func update(_ keyspace: KeyspaceResource, named name: String) async throws {
        try await perform(
            SetKeyspacePolicyRequest(
                name: name,
                policy: keyspace.policy ?? KeyspacePolicy(),
                setReplicas: keyspace.replicas != nil,
                setRegions: keyspace.regions != nil,
                setLeaderRegion: keyspace.leaderRegion != nil
            )
        )
    }
}

extension Caller {
    func setUser(_ name: String, password: String, isNew: Bool) async throws {
        let request = try await hash {
            SetUserRequest(name: name, password: ByteSlice(password), isNew: isNew)
        }
        try await client.perform(request)
    }
}
