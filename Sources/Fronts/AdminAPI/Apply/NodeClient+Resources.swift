internal import MartletClientCore
internal import MartletCryptography
internal import MartletModel
internal import MartletOperations
internal import MartletResources

/// Runs operations on the cluster, or in a ``Rehearsal``.
protocol OperationExecutor {
    func execute<Operation: AdminOperation>(_ operation: Operation) async throws
}

extension NodeClient: OperationExecutor {
    func execute<Operation: AdminOperation>(_ operation: Operation) async throws {
        _ = try await perform(operation)
    }
}

extension SetQuotasRequest {
    /// Nil removes a quota.
    init(changing quotas: [String: UInt64?], tenant: String, user: String?) {
        let removed = quotas.filter { $0.value == nil }.keys.sorted()
        self.init(
            tenant: tenant,
            user: user ?? "",
            limits: quotas.compactMapValues(\.self).limits,
            removed: removed
        )
    }
}

// Translations of the API's resources into operations, for the routes and for `apply`.
extension OperationExecutor {
    func create(_ topic: TopicResource, isDryRun: Bool = false) async throws {
        var operation = CreateTopic(ByteSlice(topic.name))
        operation.partitions = topic.partitions.map { Int($0) }
        operation.replicas = topic.replicas.map { Int($0) }
        operation.settings = (topic.settings ?? [:]).sorted { $0.key < $1.key }.map {
            ($0.key, $0.value)
        }
        operation.isDryRun = isDryRun
        try await execute(operation)
    }

    func update(_ topic: TopicUpdate, isDryRun: Bool = false) async throws {
        try TopicResource(name: topic.name, settings: topic.settings.mapValues { $0 ?? "" })
            .validate()
        let name = ByteSlice(topic.name)
        let edits = topic.settings.sorted { $0.key < $1.key }.map {
            (name: $0.key, operation: $0.value.map(SettingEdit.set) ?? SettingEdit.delete)
        }
        if !edits.isEmpty { try await execute(ConfigureTopic(name, edits, isDryRun: isDryRun)) }
        if let count = topic.partitions {
            try await execute(GrowTopic(name, to: Int(count), isDryRun: isDryRun))
        }
    }

    func create(_ tenant: TenantResource, named name: String) async throws {
        try await execute(
            CreateTenantRequest(
                name: name,
                admins: tenant.admins ?? [],
                regions: tenant.regions ?? [],
                quotas: tenant.quotas?.limits ?? []
            )
        )
    }

    func update(_ tenant: TenantUpdate, named name: String, isDryRun: Bool = false) async throws {
        let lists = UpdateTenantRequest(name, admins: tenant.admins, regions: tenant.regions)
        if isDryRun {
            try await execute(DryRun(lists))
        } else if !TenantResource(fieldsOf: tenant).values.isEmpty {
            try await execute(lists)
        }
        guard let isSuspended = tenant.suspended else { return }
        let suspension = SuspendTenantRequest(name: name, isSuspended: isSuspended)
        if !isDryRun {
            try await execute(suspension)
        } else if isSuspended {
            try await execute(DryRun(suspension))
        }
    }
}

extension Caller {
    func setUser(_ name: String, password: String, isNew: Bool) async throws {
        try UserResource.validate(password: password)
        let request = try await hash {
            SetUserRequest(name: name, password: ByteSlice(password), isNew: isNew)
        }
        try await client.perform(request)
    }
}
