internal import MartletController
internal import MartletEnvironment
internal import MartletFormats
internal import MartletGroups
internal import MartletHost
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

/// The conditions of one shard's replicas and connections; reading them wakes no group.
struct ShardConditions {
    private static let quotaWarningShare = 0.8
    private static let damagedRangesListedMax = 20
    private static let keyCharactersShownMax = 200

    let context: FrontContext
    let image: MetadataImage

    func all(keyspaces: [KeyspaceRecord], halted: [GroupID]) -> [Condition] {
        let shard = context.shard
        var found = keyspaces.compactMap { record in
            condition(of: record)?.about(stored: record.name)
        }
        found += context.quotas.rejectedConnections.recent(at: context.clock.now).map(rejection)
        found += context.blockedQueues.list().once.map(blockage)
        if !halted.isEmpty {
            let names = halted.map(image.name(of:)).abridged(to: Format.namedMax)
            let finding = "damaged, with no leader to repair from: \(names)"
            let fix =
                "start the nodes with intact replicas, or see docs/operations/recovery.md#damaged-data"
            found.append(Condition(.integrity, .critical, finding, fix: fix))
        }
        found += shard.partitions.repairs.findings.prefix(Self.damagedRangesListedMax).map(damage)
        found += shard.keyspaces.repairs.findings.prefix(Self.damagedRangesListedMax)
            .compactMap { damage($0.values, in: $0.group) }
        if shard.id == .home, shard.isRecordMemoryFull {
            let finding = "the memory for records is full, and producers are rejected"
            let fix = "check the disk's speed, or add memory; see docs/operations/memory.md"
            found.append(Condition(.overload, .critical, finding, fix: fix))
        }
        return found
    }

    /// Whether a keyspace may have a condition, without looking up its record.
    func hasCondition(_ machine: KeyspaceMachine) -> Bool {
        !machine.keyspace.alarms.isEmpty || machine.isImporting
            || Double(machine.keyspace.byteCount) > Self.quotaWarningShare * quota
    }

    private var quota: Double { context.shard.quotaBytes.map { Double($0) } ?? .infinity }

    private func condition(of record: KeyspaceRecord) -> Condition? {
        guard let machine = context.shard.keyspace(record.group) else { return nil }
        let (alarms, size) = (machine.keyspace.alarms, Double(machine.keyspace.byteCount))
        guard hasCondition(machine) else { return nil }
        let name = TenantName.localName(of: record.name)
        func condition(_ severity: Condition.Severity, _ state: String, _ fix: String) -> Condition
        {
            Condition(.keyspaces, severity, "\(KeyspaceName.title(of: name)) \(state)", fix: fix)
        }
        let compact = "run 'martlet keyspace compact \(name)'"
        let otherwise = "if that frees too little, delete keys first or raise --quota-backend-bytes"
        if alarms.isCorrupt {
            let fix =
                "run 'martlet alarm clear --keyspace \(name) --corrupt' once the data is verified; "
                + "see docs/operations/recovery.md#damaged-data"
            return condition(.critical, "rejects writes: it has the CORRUPT alarm", fix)
        }
        // A partition has no quota, and only a restore imports into it.
        guard record.partition == nil else {
            let fix = "wait for the restore, or resume it; see 'martlet backup jobs'"
            return machine.isImporting
                ? condition(.warning, "rejects commands until it is restored", fix) : nil
        }
        if alarms.isShortOfSpace {
            let fix = "\(compact), then 'martlet alarm clear --keyspace \(name)'; \(otherwise)"
            return condition(.critical, "rejects puts: it has the NOSPACE alarm", fix)
        }
        if machine.isImporting {
            let fix = "run 'martlet keyspace abort-import \(name)', unless the import still runs"
            return condition(.warning, "rejects requests until its import has finished", fix)
        }
        guard context.shard.quotaBytes(of: record.group) != nil else { return nil }
        let usage = "uses \(Format.bytes(size)) of its quota of \(Format.bytes(quota))"
        return condition(.warning, usage, "\(compact); \(otherwise)")
    }

    private func damage(_ records: DamagedRecords, isLost: Bool) -> Condition {
        let name = TenantName.localName(of: records.topic)
        let subject = "offsets \(records.span) of partition \(records.partition) of topic \(name)"
        let command =
            "martlet topic accept-loss \(name) --partition \(records.partition) --offsets \(records.span)"
        let state = isLost ? "lost: no replica has an intact copy" : "damaged and await repair"
        let fix =
            isLost ? "run '\(command)'" : "start the nodes that are down, and check the disk space"
        return Condition(
            .integrity,
            .critical,
            "\(subject) are \(state)",
            fix: "\(fix); see docs/operations/recovery.md#damaged-data"
        )
        .about(subject, of: TenantName.split(records.topic)?.tenant ?? TenantName.ofDefault)
    }

    private func damage(_ values: [DamagedValue], in group: GroupID) -> Condition? {
        guard let stored = image.keyspace(of: group)?.name else { return nil }
        let (name, lost) = (TenantName.localName(of: stored), values.filter(\.isLost))
        let title = KeyspaceName.title(of: name)
        let (finding, fix): (String, String)
        if lost.isEmpty {
            finding = "\(title) has damaged values that await repair: \(values.count)"
            fix = "start the nodes that are down, and check the disk space"
        } else if let needed = context.shard.keyspace(group)?.stalledValue,
            lost.contains(where: { $0.handle == needed })
        {
            finding =
                "\(title) is halted on this node: a committed write needs the value of revision "
                + "\(needed.position.revision), of which no replica has an intact copy"
            fix =
                "if this lasts and no other replica serves it, keep the data directory, and restore a backup "
                + "or accept the loss with 'martlet recover'"
        } else if image.keyspace(of: group)?.partition != nil {
            finding =
                "\(title) has lost values, of which no replica has an intact copy: \(lost.count)"
            fix =
                "overwrite or delete the cache keys that cannot be read, or restore their prefix from a backup"
        } else {
            // Whoever may see the cluster's health need not be allowed to list a guarded keyspace.
            let showsKeys = context.shard.keyspace(group)?.isGuarded == false
            let versions = lost.map { value in
                let key = String(value.key.text.prefix(Self.keyCharactersShownMax)).debugDescription
                return "\(showsKeys ? key : "a key") at revision \(value.handle.position.revision)"
            }
            finding =
                "\(title) has lost values, of which no replica has an intact copy: "
                + versions.abridged(to: Self.damagedRangesListedMax)
            fix = "overwrite or delete the keys, then run 'martlet keyspace compact \(name)'"
        }
        return Condition(
            .integrity,
            .critical,
            finding,
            fix: "\(fix); see docs/operations/recovery.md#damaged-data"
        )
        .about(stored: stored)
    }

    private func blockage(_ queue: BlockedQueue) -> Condition {
        let finding = "dead letters of queue \(queue.name) wait for their topic: \(queue.reason)"
        let fix: String =
            "repair the topic, or set errors.deadletterqueue.topic.name again to write as yourself; "
            + "see docs/services/queues.md"
        return Condition(.queues, .warning, finding, fix: fix)
            .about("queue \(queue.name)", of: queue.tenant)
    }

    private func rejection(_ cause: RejectedConnections.Cause) -> Condition {
        let tenant = cause.tenant.flatMap { image.tenancy[$0]?.name }
        let raiseFiles =
            "raise the node's open file limit (LimitNOFILE, ulimit -Hn), or its --memory if that allows fewer"
        let (limit, remedy): (String, String) =
            switch cause.limit {
            case .files: ("the open file limit or the memory", raiseFiles)
            case .port: ("a port's limit", "spread them over more nodes")
            case .address:
                ("max.connections or max.connections.per.ip", "raise these cluster settings")
            case .share where tenant == nil: ("the share of clients without a login", raiseFiles)
            case .share: ("the tenant's share of a port", raiseFiles)
            case .quota:
                (
                    "the tenant's or a user's quota",
                    "as a cluster admin run "
                        + "'martlet quota set --tenant \(tenant ?? "NAME") connections=COUNT'"
                )
            }
        let finding = "connections were rejected in the last minute by \(limit)"
        return Condition(.connections, .warning, finding, fix: "close idle clients, or \(remedy)")
            .about(nil, of: tenant)
    }
}

extension Condition {
    /// Assigns the condition to a topic or keyspace, given by its stored name, and to its tenant.
    func about(stored name: String) -> Condition {
        about(name, of: TenantName.split(name)?.tenant ?? TenantName.ofDefault)
    }
}
