import MartletAdminClient
import MartletResources

/// `martlet_topic`.
struct TopicType: CollectedType {
    typealias Resource = TopicResource

    /// A mirror or a restore sets it to lock producers out, and removing it is up to them.
    private static let importSetting = "import.source"

    let noun = "topic"
    let summary = "A topic of the Kafka protocol."
    let holdsData = true

    func validate(_ config: Object) throws(Problem) {
        guard config["settings"].stringMap[TopicResource.replicasSetting] == nil else {
            throw Problem(
                "Invalid settings",
                "Use the attribute replicas instead of \(TopicResource.replicasSetting).",
                attribute: "settings"
            )
        }
        guard config["name"].isKnown else { return }
        try Problem.check("name") { try TopicResource(name: config.name).validate() }
        try Problem.check("settings") { try TopicResource(config).validate() }
    }

    func review(_ change: inout ResourceChange, _ client: AdminClient?) async throws {
        // An imported topic has the cluster's spelling, and a plan may keep an equivalent value.
        if let prior = change.prior, change.planned["settings"].isKnown {
            let wanted = change.planned["settings"].stringMap
            var topic = try TopicResource(prior)
            topic.adoptSpelling(of: wanted)
            if topic.settings == wanted { change.planned["settings"] = prior["settings"] }
        }
        let (prior, planned) = (change.prior, change.planned)
        if let count = prior?["partitions"].integer, let wanted = planned["partitions"].integer,
            wanted < count
        {
            throw Problem(
                "The partition count can only be increased",
                "Topic \(prior?["id"].string ?? "") has \(count) partitions. Set partitions to at "
                    + "least \(count), or create another topic and move the clients to it.",
                attribute: "partitions"
            )
        }
        guard let client, planned != prior, planned["name"].isKnown else { return }
        let changes = try await checkSettings(of: planned, since: prior, client)
        guard let prior else { return }
        guard planned["settings"].isKnown else {
            // Terraform plans again, with the values, before it applies.
            change.losses.effects = [
                "its settings are not known yet, and may shorten its retention"
            ]
            return
        }
        guard let changes else {
            let changed = planned["settings"].stringMap.changes(since: prior["settings"].stringMap)
            change.losses = try TopicResource(planned).plan(since: TopicResource(prior))
            change.losses.effects = Retention.possibleLosses(changing: changed.keys)
            return
        }
        let risks = changes.flatMap { $0.risks ?? [] }
        let effects = changes.flatMap(\.expectedLosses).filter {
            !risks.map(\.description).contains($0)
        }
        change.losses = LossPlan(change.losses.action, effects: effects, risks: risks)
    }

    /// Has the cluster reject invalid settings now, before a replacement has deleted the old topic.
    ///
    /// Quotas, rights and regions may depend on other changes in the same plan, so they are not checked.
    /// It returns the cluster's plan, or nil if one of those prevents it.
    private func checkSettings(
        of planned: Object,
        since prior: Object?,
        _ client: AdminClient
    ) async throws -> [Change]? {
        var topic = try TopicResource(planned)
        topic.partitions = nil
        for name in planned["settings"].stringMap.keys where name.hasPrefix("placement.") {
            topic.settings?[name] = prior?["settings"].stringMap[name]
        }
        var tenant = TenantResource(name: planned.tenant)
        tenant.topics = [topic]
        var request = ApplyRequest(Manifest(tenants: [tenant]), prune: false)
        request.dryRun = true
        do {
            return try await client.apply(request).changes
        } catch {
            guard error.code == .forbidden || error.code == .conflict else { throw error }
            return nil
        }
    }

    func read(_ state: Object, _ client: AdminClient) async throws -> Object? {
        let tenant = try await client.visibleTenant(state.tenant)
        guard var topic = try await client.topic(state.name, in: state.tenant) else { return nil }
        let managed = state["settings"].stringMap
        topic.adoptSpelling(of: managed)
        if managed[TopicResource.regionsSetting] == nil {
            topic.omitRegions(inheritedFrom: tenant?.regions ?? [])
        }
        if managed[Self.importSetting] == nil { topic.settings?[Self.importSetting] = nil }
        guard topic.settings != nil else {
            throw Problem(
                "Cannot read the settings of topic \(state.name)",
                "The provider's login needs the operation describe-configs on it."
            )
        }
        return try topic.state()
    }

    func update(
        _ change: ResourceChange,
        from prior: Object,
        _ client: AdminClient
    ) async throws -> Object {
        try await client.update(
            TopicResource(change.planned).update(since: TopicResource(prior)),
            in: prior.tenant,
            accepting: change.planned["accept"].strings
        )
        return [:]
    }

    func deletionTarget(_ state: Object) -> Deletable? {
        .topic(state.name, tenant: state.tenant)
    }
}
