internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletHost
internal import MartletKafkaWire
internal import MartletModel
internal import MartletResources

/// Finds the state of the source that the target lacks and that no mirror will bring.
struct Omissions {
    /// The raw value is the name that accepts it.
    enum Kind: String {
        case unselected = "unselected-data"
        case volatileKeys = "volatile-keys"
        case topicSettings = "topic-settings"
        case groupSettings = "group-settings"
        case users, acls, quotas

        fileprivate var fix: String {
            switch self {
            case .unselected: "mirror it, or name what to compare with --topics and --keyspaces"
            case .volatileKeys: "make those prefixes durable or write-through"
            case .topicSettings, .groupSettings: "change those settings on either side"
            case .users, .quotas: "create them on the target"
            case .acls: "add them on the target, for example with 'martlet mirror import-acls'"
            }
        }
    }

    private let report: MirrorReport
    private let settings: MirrorSettings
    private var plan = LossPlan("omit")

    /// The copies that a promotion would still change.
    private var copies: [MirrorReport.Copy] { report.copies.filter { $0.state != .promoted } }

    init(of report: MirrorReport, _ settings: MirrorSettings) {
        (self.report, self.settings) = (report, settings)
    }

    consuming func find() async -> LossPlan {
        await check(.unselected) { try await $0.unselected() }
        await check(.volatileKeys) { try await $0.volatilePrefixes() }
        await check(.topicSettings) { omissions in
            omissions.copies.flatMap { copy in
                copy.omittedSettings.map { "a setting of \(copy.subject) (\($0))" }
            }
        }
        await check(.groupSettings) { try await $0.groupSettings() }
        await check(.users) { try await $0.keyspaceUsers() }
        await check(.users) { try await $0.revocationsAndGroups() }
        await checkAccess()
        do {
            plan.addExposure(of: try await exposed())
        } catch {
            let text: String = "cannot tell whether the target demands a login: \(explain(error))"
            plan.add(.unknown, LossPlan.accessRisk, text, fix: "try again")
        }
        return plan
    }

    /// Adds what `lacking` names, or that it has failed.
    private mutating func check(_ kind: Kind, _ lacking: (Self) async throws -> [String]) async {
        do {
            plan.add(kind, lacking: try await lacking(self))
        } catch {
            plan.add(kind, unknownBecause: explain(error))
        }
    }

    /// A selection on the command line excludes everything else, except the schemas of its topics.
    private func unselected() async throws -> [String] {
        let selection: MirrorSelection = report.selection
        let known = Set(
            report.copies.map { MirrorMonitor.Subject($0.subject.kind, $0.sourceName ?? $0.name) }
        )
        var found: [MirrorMonitor.Subject] = []
        if !selection.isExplicit, let port = settings.source.kafka {
            let topics = try await port.withKafka { client in
                try await TopicDescription.all(on: client) { name in
                    !known.contains(.init(.topic, name))
                        && !selection.topics.contains { $0.excludes(name) }
                }
            }
            found = topics.keys.map { .init(.topic, $0) }
        }
        guard let port = settings.source.etcd, !selection.isExplicit || !selection.topics.isEmpty
        else {
            return found.map(\.description) + unreachable
        }
        for name in try await port.keyspaces().keys where !known.contains(.init(.keyspace, name)) {
            if selection.isExplicit {
                guard name == SystemKeyspaceName.schemas.rawValue,
                    try await settings.target.etcd?.keyspaces()[name] == nil
                else { continue }
            } else if name == KeyspaceDescription.defaultName {
                // Every tenant has this one, whether it uses it or not.
                let count: Int64 = try await port.withEtcd {
                    try await $0.count(from: .zeroKey, before: .zeroKey)
                }
                if count == 0 { continue }
            }
            found.append(.init(.keyspace, name.isPartitionName ? StoreCopier.rulesName : name))
        }
        return found.map(\.description) + unreachable
    }

    /// The kinds of copies that the stored selection has, and for which the target has no port.
    private var unreachable: [String] {
        (!report.selection.topics.isEmpty && settings.target.kafka == nil
            ? ["Kafka endpoints for the topics"] : [])
            + (!report.selection.keyspaces.isEmpty && settings.target.etcd == nil
                ? ["etcd endpoints for the keyspaces"] : [])
    }

    private func volatilePrefixes() async throws -> [String] {
        guard let port = settings.source.etcd,
            copies.contains(where: { $0.sourceName == StoreCopier.rulesName })
        else { return [] }
        let rules: [StoreRule] = StoreRule.all(
            in: try await port.withEtcd { try await $0.storeRules() }
        )
        return rules.filter { $0.mode == "volatile" }.map {
            "the keys of the volatile prefix '\($0.prefix)'"
        }
            + rules.filter { $0.mode == "write-back" }.map {
                "any unflushed writes of the prefix '\($0.prefix)'"
            }
    }

    /// A share group's are copied once it has offsets, and until then differ in the report.
    private func groupSettings() async throws -> [String] {
        guard let source = settings.source.kafka, let target = settings.target.kafka,
            let offsets = report.groupBaseline?.offsets
        else { return [] }
        let consuming: [String] = offsets.filter { !$0.value.isEmpty }.map(\.key.text)
        let groups: [String] = try await Set(
            consuming + source.withKafka { try await $0.configuredGroups() }
        )
        .subtracting(report.groups.map(\.name)).filter(settings.groups.matches).sorted()
        let wanted: Set<String> = try await source.withKafka {
            try await $0.ownSettings(of: groups)
        }
        guard !wanted.isEmpty else { return [] }
        return Array(
            wanted.subtracting(try await target.withKafka { try await $0.ownSettings(of: groups) })
        )
    }

    /// The users and roles of etcd's own Auth service.
    private func keyspaceUsers() async throws -> [String] {
        guard let source = settings.source.etcd, let target = settings.target.etcd else {
            return []
        }
        let own: [MirrorReport.Copy] = copies.filter {
            $0.kind == .keyspace && $0.isPromotable && !KeyspaceName.isSystem($0.name)
        }
        let lacking: [[String]] = try await own.concurrentMap(
            limit: MirrorLimits.concurrentCallsMax
        ) {
            copy in
            let wanted: Set<String> = try await source.withEtcd(keyspace: copy.sourceName) {
                try await $0.usersAndRoles()
            }
            guard !wanted.isEmpty else { return [] }
            let present: Set<String> = try await target.withEtcd(keyspace: copy.name) {
                try await $0.usersAndRoles()
            }
            return wanted.subtracting(present).map { "\($0) of \(copy.subject)" }
        }
        return Array(lacking.joined())
    }

    /// Only Martlet has them, and only its admin API shows them.
    private func revocationsAndGroups() async throws -> [String] {
        guard try await settings.source.isMartlet() else { return [] }
        let wanted: Set<String>
        do {
            wanted = try await settings.source.revocationsAndGroups()
        } catch {
            guard try await settings.source.knowsLogins() else { return [] }
            throw MirrorError.blocked("cannot read the source's revocations and groups: \(error)")
        }
        guard !wanted.isEmpty else { return [] }
        do {
            return Array(wanted.subtracting(try await settings.target.revocationsAndGroups()))
        } catch {
            throw MirrorError.blocked("cannot read the target's revocations and groups: \(error)")
        }
    }

    /// Only Martlet's etcd port shows all of a tenant's ACLs and quotas.
    private mutating func checkAccess() async {
        if let source = settings.source.etcd, let target = settings.target.etcd,
            (try? await source.withEtcd { try await $0.keyspacesIfSupported() == nil }) != true
        {
            for kind in [Kind.users, .acls, .quotas] {
                await check(kind) { _ in
                    let wanted: Set<String> = try await source.withEtcd {
                        try await $0.tenantState(kind)
                    }
                    guard !wanted.isEmpty else { return [] }
                    return Array(
                        wanted.subtracting(
                            try await target.withEtcd { try await $0.tenantState(kind) }
                        )
                    )
                }
            }
        } else if let source = settings.source.kafka, let target = settings.target.kafka {
            for (finding, names) in await Preflight(accessFrom: source, to: target).findings {
                let kind: Kind = Kind(rawValue: finding.kind + "s") ?? .acls
                guard finding.severity != .unknown else {
                    plan.add(kind, unknownBecause: finding.message)
                    continue
                }
                plan.add(kind, lacking: names.map { "\(finding.kind) \($0)" })
            }
        }
    }

    private func exposed() async throws -> [MirrorMonitor.Subject] {
        var topics = TopicExposure(settings)
        try await topics.check(Set(copies.filter { $0.kind == .topic }.map(\.name)))
        let found: [MirrorMonitor.Subject] = topics.exposed.map { .init(.topic, $0) }
        guard let source = settings.source.etcd, let target = settings.target.etcd else {
            return found
        }
        let keyspaces: [MirrorMonitor.Subject?] = try await copies.filter { $0.kind == .keyspace }
            .concurrentMap(limit: MirrorLimits.concurrentCallsMax) { [settings] copy in
                do {
                    let name: String = copy.sourceName ?? copy.name
                    _ = try await settings.reader(
                        ofKeyspace: name,
                        copiedTo: copy.name,
                        (source, target)
                    )
                    return nil
                } catch {
                    guard error as? MirrorError == .exposed else { throw error }
                    return copy.subject
                }
            }
        return found + keyspaces.compactMap(\.self)
    }
}

extension LossPlan {
    mutating func add(_ kind: Omissions.Kind, lacking names: [String]) {
        guard !names.isEmpty else { return }
        add(.loss, kind.rawValue, "the target lacks \(Self.excerpt(of: names))", fix: kind.fix)
    }

    mutating func add(_ kind: Omissions.Kind, unknownBecause cause: String) {
        let text: String = "the check for '\(kind.rawValue)' failed: \(cause)"
        add(.unknown, kind.rawValue, text, fix: "use logins that may read it on both sides")
    }
}

extension ClusterAddress {
    fileprivate func isMartlet() async throws -> Bool {
        if let etcd {
            return try await etcd.withEtcd { try await $0.keyspacesIfSupported() != nil }
        }
        return try await kafka?.withKafka { try await $0.metadata(of: []).isFromMartlet } ?? false
    }

    /// False if it is read without a login and has no user or ACL, so that no revocation or group applies.
    fileprivate func knowsLogins() async throws -> Bool {
        guard (etcd ?? kafka)?.anonymousAccess == nil else { return true }
        if let etcd {
            return try await etcd.withEtcd { client in
                try await !client.tenantState(.users).union(client.tenantState(.acls)).isEmpty
            }
        }
        guard let kafka, try await Preflight.users(on: kafka).isEmpty else { return true }
        return try await !ACLImport(from: kafka, ACLImport.Options()).rules.isEmpty
    }
}

extension KeyspaceAPI {
    fileprivate func usersAndRoles() async throws -> Set<String> {
        let users: [String] = try await call(AuthUserListRequest()).users
        let roles: [String] = try await call(AuthRoleListRequest()).roles
        return Set(users.map { "user \($0)" } + roles.map { "role \($0)" })
    }

    /// The users, ACLs or quotas of the caller's tenant, as text; etcd has none.
    fileprivate func tenantState(_ kind: Omissions.Kind) async throws -> Set<String> {
        func describe(_ limits: [QuotaLimit], of owner: String) -> [String] {
            limits.map { "quota \($0.name)=\($0.value) of \(owner)" }
        }
        do {
            guard kind != .acls else {
                return Set(try await acls().acls.map(\.summary))
            }
            let tenant: TenantSummary = try await describeTenant(nil)
            guard kind == .quotas else {
                let names: [String] = try await users().map(\.name).filter { !$0.contains("/") }
                return Set(names.map { "user \($0)" } + tenant.admins.map { "admin \($0)" })
            }
            let ofUsers: [String] = tenant.userQuotas.flatMap {
                describe($0.limits, of: "user \($0.user)")
            }
            let ofClients: [String] = tenant.clientQuotas.flatMap {
                describe(
                    $0.limits,
                    of: "client '\($0.client)'" + ($0.user.isEmpty ? "" : " of user \($0.user)")
                )
            }
            return Set(describe(tenant.quotas, of: "the tenant") + ofUsers + ofClients)
        } catch {
            guard error.failureReason == .unimplemented else { throw error }
            return []
        }
    }
}

extension TenantACL {
    fileprivate var summary: String {
        "acl \(isDeny ? "deny" : "allow") \(user) \(operation) on \(resourceType)\(isPrefix ? " prefix" : "") "
            + resourceName + (host == ACLBinding.everyHost ? "" : " from \(host)")
    }
}

extension KafkaCluster {
    private static var groupResource: Int8 { 32 }

    /// The groups that have settings, which Kafka lists since 4.1 (KIP-1142).
    fileprivate func configuredGroups() async throws -> [String] {
        do {
            let response: ListConfigResourcesResponse = try await call(
                ListConfigResourcesRequest(resourceTypes: [Self.groupResource])
            )
            try response.errorCode.require("groups with settings")
            return response.configResources.filter { $0.resourceType == Self.groupResource }.map(
                \.resourceName
            )
        } catch {
            guard error.kafkaCode == .unsupportedVersion else { throw error }
            return []
        }
    }

    /// The values that are set on groups, as text; Kafka has such settings since 4.0.
    fileprivate func ownSettings(of groups: [String]) async throws -> Set<String> {
        let groupSource: Int8 = 8
        var found: Set<String> = []
        for names in groups.chunks(of: MirrorLimits.itemsPerRequestMax) {
            let resources: [DescribeConfigsRequest.Resource] = names.map {
                .init(resourceType: Self.groupResource, resourceName: $0, configurationKeys: nil)
            }
            let response: DescribeConfigsResponse = try await call(
                DescribeConfigsRequest(resources: resources)
            )
            for group in response.resources where group.errorCode != .invalidRequest {
                try group.errorCode.require("settings of group '\(group.resourceName)'")
                for setting in group.configs
                where setting.configSource == groupSource {
                    found.insert(
                        "\(setting.name)=\(setting.value ?? "") of group '\(group.resourceName)'"
                    )
                }
            }
        }
        return found
    }
}
