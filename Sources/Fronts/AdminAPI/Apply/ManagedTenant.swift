internal import MartletAPIKit
internal import MartletBytes
internal import MartletClientCore
internal import MartletController
internal import MartletCredentials
internal import MartletKafkaWire
internal import MartletKeyspaceModel
internal import MartletNodeClient
internal import MartletResources

/// Reads and changes one tenant's resources as a caller, which is in that tenant or is a cluster admin.
struct ManagedTenant {
    let name: String
    private let caller: Caller

    /// What precedes the tenant's keyspaces and users for the caller.
    private let prefix: String

    init(_ name: String?, for caller: Caller) throws(APIError) {
        self.name = name ?? caller.tenantName
        self.caller = caller
        prefix = self.name == caller.tenantName ? "" : self.name + "/"
        if !prefix.isEmpty { try caller.requireClusterAdmin(toUse: self.name) }
    }

    /// Reads only what `desired` manages, so a caller needs no rights to the rest; nil if there is no such tenant.
    func state(managedBy desired: TenantResource) async throws -> TenantState? {
        var state = TenantState()
        let exists = try await caller.client.withEtcd { client in
            if !prefix.isEmpty || desired.admins != nil || desired.regions != nil
                || desired.quotas != nil
                || desired.userQuotas != nil || desired.users != nil
            {
                guard let tenant = try await describe(client) else { return false }
                (state.resources.admins, state.resources.regions) = (tenant.admins, tenant.regions)
                state.resources.quotas = QuotaLimits(tenant.quotas)
                state.resources.userQuotas = tenant.quotasByUser
            }
            if desired.keyspaces != nil { state.resources.keyspaces = try await keyspaces(client) }
            if let users = desired.users { try await readUsers(users, into: &state, client) }
            if desired.acls != nil {
                state.resources.acls = try await client.acls(tenant: name).acls.map(ACLRule.init)
            }
            return true
        }
        guard exists else { return nil }
        state.regions = await caller.node.metadata()?.tenancy[name: name]?.regions ?? []
        if let topics = desired.topics {
            state.resources.topics = try await withKafka {
                try await self.topics(among: topics, $0)
            }
        }
        return state
    }

    /// Checks new ACLs and the caller's admin role, and has the Kafka front validate the changes of topics.
    func check(_ changes: [PlannedChange]) async throws {
        var role = AdminRoleCheck(for: caller, in: await caller.node.metadata() ?? caller.metadata)
        for planned in changes {
            if case .addACL(let rule) = planned.operation, let problem = ACLBinding(rule)?.problem {
                throw APIError(
                    APIError(.invalidRequest, "invalid ACL: \(problem)"),
                    in: planned.change
                )
            }
            try role.check(planned)
        }
        let topics = changes.filter { $0.change.kind == .topic && $0.change.action != .delete }
        guard !topics.isEmpty else { return }
        // A tenant that does not exist yet has its topics checked in the caller's.
        let isNew = changes.contains { $0.change.kind == .tenant && $0.change.action == .create }
        try await caller.client(forTopicsOf: isNew ? nil : name).withKafka { client in
            for planned in topics {
                do {
                    if case .createTopic(var topic) = planned.operation {
                        if isNew { topic.name = "dry-run-\(UInt64.random(in: 0...UInt64.max).hex)" }
                        try await client.create(topic, isDryRun: true)
                    } else if case .updateTopic(let update) = planned.operation {
                        try await client.update(update, isDryRun: true)
                    }
                } catch {
                    var failure = APIError(error, in: planned.change)
                    if case KafkaClientError.refused(.topicAlreadyExists, _) = error {
                        failure.message += ", but the ACLs do not let this caller describe it"
                    }
                    throw failure
                }
            }
        }
    }

    /// Notes in each update of a topic how it would delete records.
    func addLosses(to changes: inout [PlannedChange]) async throws {
        guard changes.contains(where: { !$0.change.expectedLosses.isEmpty }) else { return }
        try await withKafka { client in
            for index in changes.indices {
                guard case .updateTopic(let update) = changes[index].operation else { continue }
                changes[index].change.losses = try await client.losses(of: update)
            }
        }
    }

    func apply(_ planned: PlannedChange) async throws {
        switch planned.operation {
        case .createTopic(let topic): try await withKafka { try await $0.create(topic) }
        case .updateTopic(let update): try await withKafka { try await $0.update(update) }
        case .deleteTopic: try await withKafka { try await $0.deleteTopic(planned.change.name) }
        default: try await caller.client.withEtcd { try await apply(planned, $0) }
        }
    }

    private func apply(_ planned: PlannedChange, _ client: EtcdClient) async throws {
        let stored = prefix + planned.change.name
        switch planned.operation {
        case .createTenant(let admins, let regions, let quotas):
            _ = try await client.createTenant(
                name,
                admins: admins,
                regions: regions,
                quotas: quotas.limits
            )
        case .updateTenant(let admins, let regions):
            _ = try await client.updateTenant(name, admins: admins, regions: regions)
        case .setQuotas(let quotas, let user):
            _ = try await client.update(quotas: quotas, tenant: name, user: user)
        case .createKeyspace(let keyspace):
            _ = try await client.createKeyspace(stored, policy: keyspace.policy)
        case .updateKeyspace(let keyspace):
            _ = try await client.setKeyspacePolicy(
                stored,
                replicas: keyspace.replicas,
                regions: keyspace.regions,
                leaderRegion: keyspace.leaderRegion
            )
        case .dropKeyspace: try await client.dropKeyspace(stored)
        case .setPassword(let user, let isNew):
            try await client.setUser(stored, password: ByteSlice(user.password ?? ""), isNew: isNew)
        case .deleteUser: try await client.deleteUser(stored)
        case .addACL(let acl): _ = try await client.addACLs([acl.message], tenant: name)
        case .removeACL(let acl): _ = try await client.removeACLs([acl.message], tenant: name)
        case .createTopic, .updateTopic, .deleteTopic:
            preconditionFailure("topics are changed on the Kafka front")
        }
    }

    private func withKafka<Value>(_ body: (KafkaClient) async throws -> Value) async throws -> Value
    {
        try await caller.client(forTopicsOf: name).withKafka(body)
    }

    private func describe(_ client: EtcdClient) async throws -> TenantSummary? {
        do {
            return try await client.describeTenant(name)
        } catch {
            guard APIError(error).code == .notFound else { throw error }
            return nil
        }
    }

    /// The name within this tenant, or nil for one of another tenant, which a cluster admin sees too.
    private func localName(_ listed: String) -> String? {
        guard let local = ExactName(listed).removing(prefix: prefix) else { return nil }
        return local.utf8.contains(UInt8(ascii: "/")) ? nil : local
    }

    private func keyspaces(_ client: EtcdClient) async throws -> [KeyspaceResource] {
        try await client.keyspaces().compactMap { keyspace in
            localName(keyspace.name).flatMap { name in
                KeyspaceName.isSystem(name)
                    ? nil
                    : KeyspaceResource(
                        name: name,
                        replicas: keyspace.policy.flatMap { $0.replicas == 0 ? nil : $0.replicas },
                        regions: keyspace.policy?.regions,
                        leaderRegion: keyspace.policy?.leaderRegion
                    )
            }
        }
    }

    /// Only the tenant's admins can list its users, and they can set the passwords that are compared here.
    private func readUsers(
        _ desired: [UserResource],
        into state: inout TenantState,
        _ client: EtcdClient
    ) async throws {
        let names = Set(try await client.users().compactMap { localName($0.name) })
        state.resources.users = names.map { UserResource(name: $0) }
        state.caller = prefix.isEmpty ? caller.identity.user : nil
        let image = await caller.node.metadata()
        for user in desired where names.contains(user.name) {
            guard let password = user.password,
                let stored = image?.tenancy[name: name]?.qualify(user.name)
            else { continue }
            if image?.users.credential(of: stored).accepts(password: ByteSlice(password)) != true {
                state.changedPasswords.insert(user.name)
            }
            await Task.yield()
        }
    }

    private func topics(
        among desired: [TopicResource],
        _ client: KafkaClient
    ) async throws -> [TopicResource] {
        let configured = Set(
            desired.filter { $0.settings != nil || $0.replicas != nil }.map(\.name)
        )
        var topics: [TopicResource] = []
        for found in try await client.metadata(of: nil).topics where !found.isInternal {
            var topic = TopicResource(
                name: found.name?.text ?? "",
                partitions: Int32(found.partitions.count)
            )
            if configured.contains(topic.name) {
                let own = try await client.settings(ofTopic: topic.name).filter {
                    $0.origin == .topic
                }
                topic.settings = Dictionary(own.map { ($0.name, $0.value ?? "") }) { first, _ in
                    first
                }
                // While replicas move, partitions have more or fewer than the topic is meant to.
                topic.replicas =
                    topic.settings?[TopicResource.replicasSetting].flatMap { Int16($0) }
                    ?? found.partitions.map { Int16($0.replicaNodes.count) }.min()
            }
            topics.append(topic)
        }
        return topics
    }
}
