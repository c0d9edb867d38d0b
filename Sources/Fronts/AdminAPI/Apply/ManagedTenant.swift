internal import MartletClientCore
internal import MartletController
internal import MartletCryptography
internal import MartletHost
internal import MartletKafkaWire
internal import MartletModel
internal import MartletOperations
internal import MartletResources

/// Reads and changes one tenant's resources as a caller, which is in that tenant or is a cluster admin.
struct ManagedTenant {
    let name: String
    private let caller: Caller
    private let cache: (any CachePrefixService)?

    /// What precedes the tenant's keyspaces and users for the caller.
    private let prefix: String

    init(_ name: String?, for caller: Caller, cache: (any CachePrefixService)?) throws(APIError) {
        self.name = name ?? caller.tenantName
        (self.caller, self.cache) = (caller, cache)
        prefix = self.name == caller.tenantName ? "" : self.name + "/"
        if !prefix.isEmpty { try caller.requireClusterAdmin(toUse: self.name) }
    }

    /// Reads only what `desired` manages, so a caller needs no rights to the rest; nil if there is no such tenant.
    func state(managedBy desired: TenantResource) async throws -> TenantState? {
        var state = TenantState()
        let client = caller.client
        if !prefix.isEmpty || TenantResource.mutableFields.contains(where: { desired[$0] != nil })
            || desired.quotas != nil
            || desired.userQuotas != nil || desired.users != nil
        {
            guard let tenant = try await describe(client) else { return nil }
            state.resources = TenantResource(fieldsOf: TenantDetails(tenant))
            state.resources.quotas = QuotaLimits(tenant.quotas)
            state.resources.userQuotas = tenant.quotasByUser
        }
        if desired.keyspaces != nil { state.resources.keyspaces = try await keyspaces(client) }
        if desired.cachePrefixes != nil {
            state.resources.cachePrefixes = try await cachePrefixes.prefixes(of: name, for: caller)
        }
        if let users = desired.users { try await readUsers(users, into: &state, client) }
        if desired.acls != nil {
            state.resources.acls = try await client.perform(ListACLsRequest(tenant: name)).acls.map(
                ACLRule.init
            )
        }
        state.regions = await caller.node.metadata()?.tenancy[name: name]?.regions ?? []
        state.isOpen = !caller.metadata.tenancy.requiresAuthentication
        if let topics = desired.topics {
            state.resources.topics = try await self.topics(among: topics)
        }
        return state
    }

    /// Rejects `NAME:PASSWORD` in place of a user or group, which a plan would show.
    func checkUserNames(in desired: TenantResource) throws(APIError) {
        let rules = desired.acls ?? []
        var users = (desired.admins ?? []) + (desired.userQuotas ?? [:]).keys.sorted()
        users += rules.filter { $0.resourceType == .user }.compactMap(\.resourceName)
        let image = caller.metadata
        let problems: [String] =
            users.compactMap { image.passwordProblem(inUser: $0, ofTenant: name) }
            + rules.compactMap { image.passwordProblem(inPrincipal: $0.user, ofTenant: name) }
        if let problem = problems.first { throw APIError(.invalidRequest, problem) }
    }

    /// Checks new ACLs and the caller's admin role, and validates the changes of topics and cache prefixes.
    func check(_ changes: [PlannedChange]) async throws {
        let image = await caller.node.metadata() ?? caller.metadata
        var role = AdminRoleCheck(for: caller, in: image)
        for planned in changes {
            if case .addACL(let rule) = planned.operation, let problem = ACLBinding(rule)?.problem {
                throw APIError(
                    APIError(.invalidRequest, "invalid ACL: \(problem)"),
                    in: planned.change
                )
            }
            try role.check(planned)
        }
        // A dry run sees the tenant's present quotas and regions, not those of this plan.
        let changesLimits = changes.contains {
            $0.change.kind == .tenant || $0.change.kind == .quotas && $0.change.name.isEmpty
        }
        try await checkCachePrefixes(in: changes, image, ignoresLimits: changesLimits)
        let topics = changes.filter { $0.change.kind == .topic && $0.change.action != .delete }
        // Only the rehearsal can check the topics of a tenant that does not exist yet.
        let isNew = changes.contains { $0.change.kind == .tenant && $0.change.action == .create }
        guard !topics.isEmpty, !isNew else { return }
        let client = try await caller.client(forTopicsOf: name)
        for planned in topics {
            do {
                if case .createTopic(let topic) = planned.operation {
                    try await client.create(topic, isDryRun: true)
                } else if case .updateTopic(let update) = planned.operation {
                    try await client.update(update, isDryRun: true)
                }
            } catch {
                if changesLimits, case KafkaClientError.refused(.policyViolation, _) = error {
                    continue
                }
                var failure = APIError(error, in: planned.change)
                if case KafkaClientError.refused(.topicAlreadyExists, _) = error {
                    failure.message += ", but the ACLs do not let this caller describe it"
                }
                throw failure
            }
        }
    }

    /// Makes the changes on a copy of the metadata, and returns that for the next tenant's plan.
    func rehearse(_ changes: [PlannedChange], on image: MetadataImage) async throws -> MetadataImage
    {
        let rehearsal = Rehearsal(of: name, for: caller, on: image)
        // The copy lacks a tenant whose creation must first purge the trash.
        for planned in changes where planned.change.kind == .tenant || rehearsal.hasTenant {
            do {
                switch planned.operation {
                case .setCachePrefix(let wanted):
                    try await rehearsal.setPrefix(wanted, isNew: planned.change.action == .create)
                case .setPassword(_, isNew: true):
                    try await rehearsal.createUser(prefix + planned.change.name)
                default: try await execute(planned, with: rehearsal)
                }
            } catch {
                throw APIError(error, in: planned.change)
            }
        }
        return rehearsal.image
    }

    private func checkCachePrefixes(
        in changes: [PlannedChange],
        _ image: MetadataImage,
        ignoresLimits: Bool
    ) async throws {
        let existing = image.tenancy[name: name].map { image.keyspaces(of: $0) } ?? []
        var keyspaces = Set(
            existing.map { TenantName.localName(of: $0.name) } + [KeyspaceName.ofDefault]
        )
        for change in changes.map(\.change) where change.kind == .keyspace {
            if change.action == .delete {
                keyspaces.remove(change.name)
            } else {
                keyspaces.insert(change.name)
            }
        }
        for planned in changes {
            do {
                if planned.operation == .removeCachePrefix {
                    let prefix = planned.change.name
                    try await cachePrefixes.checkRemoval(prefix, of: name, for: caller)
                }
                guard case .setCachePrefix(let wanted) = planned.operation else { continue }
                try await cachePrefixes.check(
                    wanted,
                    of: name,
                    for: caller,
                    ignoresLimits: ignoresLimits
                )
                if wanted.mode.hasKeyspace, let keyspace = wanted.keyspace,
                    !keyspaces.contains(keyspace)
                {
                    throw APIError(.conflict, "there is no keyspace '\(keyspace)' to back it")
                }
            } catch {
                throw APIError(error, in: planned.change)
            }
        }
        let changed: [String] = changes.filter { $0.change.kind == .cachePrefix }.map(\.change.name)
        for planned in changes {
            guard case .dropKeyspace = planned.operation else { continue }
            let drop = DropKeyspaceRequest(name: prefix + planned.change.name)
            do {
                try await caller.client.perform(DryRun(drop, after: changed))
            } catch {
                throw APIError(error, in: planned.change)
            }
        }
    }

    private var cachePrefixes: any CachePrefixService {
        get throws(APIError) {
            guard let cache else { throw APIError(.conflict, "this node has no cache") }
            return cache
        }
    }

    /// Notes how each update of a topic would delete records, and which existing keys a prefix would put at risk.
    func addLosses(to changes: inout [PlannedChange]) async throws {
        for (index, planned) in changes.enumerated()
        where planned.change.kind == .cachePrefix && planned.change.risks == nil {
            let wanted: CachePrefixResource? =
                if case .setCachePrefix(let wanted) = planned.operation { wanted } else { nil }
            let prefix = planned.change.name
            let risks = try await cachePrefixes.risks(
                ofChanging: prefix,
                to: wanted,
                of: name,
                for: caller
            )
            if !risks.isEmpty {
                changes[index].change.addLosses(
                    of: LossPlan("change prefix '\(prefix)'", risks: risks)
                )
            }
        }
        guard changes.contains(where: { !$0.change.possibleLosses.isEmpty }) else { return }
        try await caller.client(forTopicsOf: name).withStreams { client in
            for index in changes.indices {
                guard case .updateTopic(let update) = changes[index].operation else { continue }
                changes[index].change.addLosses(of: try await client.settings.plan(for: update))
            }
        }
    }

    /// An earlier change of the same manifest can add a risk that the plan did not have.
    private func changePrefix(
        to wanted: CachePrefixResource?,
        as planned: PlannedChange
    ) async throws {
        try await cachePrefixes.change(
            planned.change.name,
            to: wanted,
            of: name,
            for: caller,
            accepting: (planned.change.risks ?? []).map(\.name)
        )
    }

    /// Whether it sets the caller's own password, after which the caller can change nothing more.
    func endsLogin(_ planned: PlannedChange) -> Bool {
        guard case .setPassword = planned.operation else { return false }
        return prefix.isEmpty
            && caller.identity.user.map(ExactName.init) == ExactName(planned.change.name)
    }

    func apply(_ planned: PlannedChange) async throws {
        switch planned.operation {
        case .setCachePrefix(let wanted): try await changePrefix(to: wanted, as: planned)
        case .removeCachePrefix: try await changePrefix(to: nil, as: planned)
        case .setPassword(let user, let isNew):
            let stored: String = prefix + planned.change.name
            try await caller.setUser(stored, password: user.password ?? "", isNew: isNew)
        default:
            let isTopic = planned.change.kind == .topic
            let client: NodeClient = try await caller.client(forTopicsOf: isTopic ? name : nil)
            try await execute(planned, with: client)
        }
    }

    /// Runs the operations that applying and rehearsing share, which are all but prefixes and passwords.
    private func execute(_ planned: PlannedChange, with client: some OperationExecutor) async throws
    {
        let stored: String = prefix + planned.change.name
        switch planned.operation {
        case .createTopic(let topic): try await client.create(topic)
        case .updateTopic(let update): try await client.update(update)
        case .deleteTopic: try await client.execute(DeleteTopic(ByteSlice(planned.change.name)))
        case .createTenant(let tenant): try await client.create(tenant, named: name)
        case .updateTenant(let update): try await client.update(update, named: name)
        case .setQuotas(let quotas, let user):
            try await client.execute(SetQuotasRequest(changing: quotas, tenant: name, user: user))
        case .createKeyspace(let keyspace):
            try await client.execute(CreateKeyspace(stored, policy: keyspace.policy))
        case .updateKeyspace(let keyspace): try await client.execute(keyspace.update(of: stored))
        case .dropKeyspace: try await client.execute(DropKeyspaceRequest(name: stored))
        case .deleteUser: try await client.execute(DeleteUserRequest(name: stored))
        case .addACL(let acl):
            try await client.execute(AddACLsRequest(tenant: name, acls: [acl.message]))
        case .removeACL(let acl):
            try await client.execute(RemoveACLsRequest(tenant: name, acls: [acl.message]))
        case .setCachePrefix, .removeCachePrefix, .setPassword: break
        }
    }

    private func describe(_ client: NodeClient) async throws -> TenantSummary? {
        do {
            return try await client.perform(DescribeTenantRequest(name: name))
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

    private func keyspaces(_ client: NodeClient) async throws -> [KeyspaceResource] {
        try await client.perform(ListKeyspacesRequest()).compactMap { keyspace in
            let policy = keyspace.record.policy == PlacementPolicy() ? nil : keyspace.record.policy
            return localName(keyspace.name).flatMap { name in
                KeyspaceName.isSystem(name)
                    ? nil
                    : KeyspaceResource(
                        name: name,
                        replicas: policy?.replicas.map { Int64($0) },
                        regions: policy?.regions,
                        leaderRegion: policy?.leaderRegion
                    )
            }
        }
    }

    /// Only the tenant's admins can list its users, and they can set the passwords that are compared here.
    private func readUsers(
        _ desired: [UserResource],
        into state: inout TenantState,
        _ client: NodeClient
    ) async throws {
        let names = Set(
            try await client.perform(ListUsersRequest()).compactMap { localName($0.name) }
        )
        state.resources.users = names.sorted().map { UserResource(name: $0) }
        state.caller = prefix.isEmpty ? caller.identity.user : nil
        let image = await caller.node.metadata()
        for user in desired where names.contains(user.name) {
            guard let password = user.password,
                let stored = image?.tenancy[name: name]?.qualify(user.name)
            else { continue }
            let credential = image?.users.credential(of: stored)
            if try await caller.hash({ credential?.accepts(password: ByteSlice(password)) != true })
            {
                state.changedPasswords.insert(user.name)
            }
        }
    }

    private func topics(among desired: [TopicResource]) async throws -> [TopicResource] {
        let wanted = Dictionary(desired.map { ($0.name, $0) }) { first, _ in first }
        let records: [TopicRecord]
        // A cluster admin may read all of another tenant, even while that is suspended.
        if !prefix.isEmpty, let image = await caller.node.metadata(),
            let tenant = image.tenancy[name: name], tenant.isSuspended
        {
            records = Array(image.topics(of: tenant))
        } else {
            records = try await caller.client(forTopicsOf: name).perform(ListTopics(.current)).map(
                \.record
            )
        }
        var topics: [TopicResource] = []
        for record in records {
            let name = TenantName.localName(of: record.name)
            guard wanted[name] != nil || !SystemTopic.isReserved(record.name) else { continue }
            var topic = TopicResource(name: name, partitions: Int32(record.partitions.count))
            if let wanted = wanted[name], wanted.settings != nil || wanted.replicas != nil {
                // This checks the caller's right to read the settings.
                if prefix.isEmpty {
                    _ = try await caller.client.perform(DescribeTopicSettings(ByteSlice(name)))
                }
                topic.settings = Self.settings(of: record, wanted: wanted.settings ?? [:])
                // The requested count: an even one is rounded up, and moves add replicas for a while.
                topic.replicas = record.partitions.map {
                    Int16(
                        clamping: $0.assignedCount ?? record.replicationFactor ?? $0.replicas.count
                    )
                }.min()
            }
            topics.append(topic)
        }
        return topics
    }

    /// The settings that were made for a topic; a hidden one is included only if it is as wanted.
    private static func settings(
        of record: TopicRecord,
        wanted: [String: String]
    ) -> [String: String] {
        var settings = wanted.filter { record.setting($0.key) == $0.value }
        for definition in TopicSettingDefinition.all {
            settings[definition.name] = record.setting(definition.name)
        }
        settings[TopicResource.replicasSetting] =
            record.replicationFactor.map { "\($0)" } ?? PlacementPolicy.automaticReplicas
        return settings
    }
}
