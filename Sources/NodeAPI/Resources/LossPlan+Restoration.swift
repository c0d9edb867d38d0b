public import MartletClientCore
internal import MartletController
internal import MartletKafkaWire
public import MartletModel

extension LossPlan {
    /// The plan of restoring an item from the trash.
    ///
    /// `names` is the result of the restore's dry run, `trash` lists all items, and `readers` calls `KafkaGroups.readers(of:)`.
    public init(
        restoring item: TrashSummary,
        as names: RestoreTrashResponse,
        from trash: [TrashSummary],
        readers: (String) async throws -> [String]
    ) async {
        self.init("restore \(item.title)")
        let target = TenantName.split(item.name).map { "\($0.tenant)/\(names.name)" } ?? names.name
        let wasNameUsed =
            !names.renamedExisting.isEmpty
            || trash.contains {
                $0.kind == item.kind && $0.name == target
                    && ($0.id > item.id || target != item.name)
            }
        guard item.kind != TrashItem.Kind.keyspace.name else {
            if wasNameUsed, !KeyspaceName.isSystem(names.name) {
                addReusedRevisions(of: names.name)
            }
            if names.hasOldAccess { addOldAccess(of: TenantName.localName(of: item.name)) }
            addExposure(of: TenantName.localName(of: item.name), as: names.name)
            addExposure(of: names.name, as: names.renamedExisting)
            guard names.name == SystemKeyspaceName.cache.rawValue, !names.renamedExisting.isEmpty
            else { return }
            add(
                .unknown,
                CachePrefixResource.dataRisk,
                "the cache prefixes that only the other \(names.name) has are lost",
                fix: "bring single prefixes back with 'martlet cache prefix restore' or 'set'"
            )
            return
        }
        if !item.isPaused {
            effects.append("retention resumes, and deletes any records that expired in the trash")
        }
        guard wasNameUsed else { return }
        // Such a consumer is invisible, and its offset is valid in both topics.
        add(
            .unknown,
            "stored-offsets",
            "consumers that assign partitions or store offsets themselves would keep their positions "
                + "in the other \(names.name), and skip restored records",
            fix: "stop any such consumers, and reset their offsets after the restore"
        )
        // A Kafka connection sees only the groups of its own tenant.
        let groups = TenantName.split(item.name) == nil ? try? await readers(names.name) : nil
        guard groups != [] else { return }
        let loss =
            "would keep their positions in the other \(names.name), and skip restored records"
        add(
            groups == nil ? .unknown : .loss,
            "running-consumers",
            groups.map { "the consumers of \(Self.excerpt(of: $0)) \(loss)" }
                ?? "this login could not list the topic's consumers, which \(loss)",
            fix: groups == nil
                ? "restore it as an admin of its tenant, or under another name"
                : "stop them until the topic is restored"
        )
    }

    private mutating func addReusedRevisions(of name: String) {
        add(
            .unknown,
            "stored-revisions",
            "clients of the other \(name) would keep its revisions: watchers would miss changes, "
                + "and fencing tokens could repeat",
            fix: "stop those clients until the keyspace is restored, or restore it under a new name"
        )
    }

    private mutating func addOldAccess(of name: String) {
        let access: String =
            name == SystemKeyspaceName.services.rawValue
            ? "mesh CA, service policies and etcd users" : "etcd users, passwords and roles"
        add(
            .unknown,
            Self.oldAccessRisk,
            "it returns with its own \(access), including any that a newer \(name) has removed",
            fix: "if you accept this, remove those again right after the restore"
        )
    }

    /// No ACL opens a system keyspace, but a wildcard covers any other name.
    private mutating func addExposure(of old: String, as new: String) {
        guard KeyspaceName.isSystem(old), !new.isEmpty, new != old else { return }
        add(
            .loss,
            "exposed-state",
            "users with an ACL that matches \(new) could read what \(old) holds, including any secrets",
            fix: "restore it under its own name, after dropping any newer \(old) into the trash"
        )
    }
}

extension KafkaGroups {
    /// The consumer groups whose members read a topic; throws unless the caller sees all groups.
    public func readers(of topic: String) async throws -> [String] {
        try await cluster.permissions.requireOnCluster(.describe)
        var names: [String] = []
        for listed in try await list() where listed.groupState != "Empty" {
            let name = listed.groupID.text
            guard let group = try await describe(name) else { continue }
            // During a rebalance, members have positions but no assignment.
            let offsets =
                group.state == "Stable" ? [:] : try await committedOffsets(of: name, in: topic)
            if group.members.contains(where: { $0.partitions[topic] != nil || !offsets.isEmpty }) {
                names.append(name)
            }
        }
        return names
    }
}
