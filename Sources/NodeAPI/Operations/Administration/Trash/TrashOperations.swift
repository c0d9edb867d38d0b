internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
public import MartletModel
internal import MartletNodeRuntime

extension ListTrashRequest: AdminOperation {
    public var action: String { "ListTrash" }

    public func plan(in context: OperationContext) throws -> Plan<ListTrashResponse> {
        let drop = try dryRun.map { try DryRun($0).plan(in: context) }
        let items = context.image.trash.items.compactMap(context.summary)
        var plan = Plan(
            ListTrashResponse(items: items, retentionMs: context.image.trashRetention ?? 0)
        )
        plan.cacheCondition = drop?.cacheCondition
        return plan
    }
}

extension PurgeTrashRequest: AdminOperation {
    public var action: String { "PurgeTrash" }

    public func plan(in context: OperationContext) throws -> Plan<TrashSummary> {
        // Otherwise the credentials that deleted it by mistake could also destroy it.
        guard context.isAdmin else {
            throw OperationError.denied("trash item \(id)")
        }
        let (item, summary) = try context.trashItem(id)
        return Plan(.trashChanged(.purged(item.id)), item.subject) { _, _ in summary }
            .dryRun(dryRun)
    }
}

extension RestoreTrashRequest: AdminOperation {
    public var action: String { "RestoreTrash" }

    public func plan(in context: OperationContext) throws -> Plan<RestoreTrashResponse> {
        let (item, _) = try context.trashItem(id)
        if item.deletion.kind == .tenant { return try plan(restoringTenant: item, in: context) }
        guard let tenant = context.image.tenancy.owner(of: item.deletion.name) else {
            throw OperationError(.notInTrash(item.id))
        }
        let (kind, original) = (item.deletion.kind, TenantName.localName(of: item.deletion.name))
        let target = name.isEmpty ? original : try context.local(name, in: tenant)
        try context.checkRename(kind, original, to: target, in: tenant)
        let aside = renameExisting.isEmpty ? nil : try context.local(renameExisting, in: tenant)
        if let aside { try context.checkRename(kind, target, to: aside, in: tenant) }
        let isTaken = context.image.contains(kind, named: tenant.qualify(target))
        if isTaken, aside == nil {
            throw OperationError(
                .alreadyExists,
                "another \(kind.name) is named \(target); restore this one under another name "
                    + "(--as NAME), or rename the other (--rename-existing NAME)"
            )
        }
        if kind == .topic {
            try context.checkCollision(of: isTaken ? aside ?? target : target, in: tenant)
        }
        let record = ClusterRecord.trashChanged(
            .restored(item.id, name: target, existingName: aside)
        )
        try context.preview(record)
        let isLastHolder: Bool = context.image.trash.isLastHolder(item)
        // A durable prefix's partition has nothing but keys.
        let hasOldAccess: Bool =
            kind == .keyspace && !isLastHolder && DurablePartition(keyspaceName: original) == nil
        guard !hasOldAccess || acceptOldAccess || dryRun else {
            throw OperationError(
                .failedPrecondition,
                "\(original) may return with access that a newer keyspace of that name has removed; "
                    + "to restore it anyway, set accept_old_access (--accept old-access)"
            )
        }
        var details = ["as \(target)"] + (aside.map { ["any other \(target) as \($0)"] } ?? [])
        if hasOldAccess { details.append("with its old access") }
        let wasFree =
            aside.map { !context.image.contains(kind, named: tenant.qualify($0)) } ?? false
        var plan = Plan<RestoreTrashResponse>(record, item.subject, details) { [dryRun] image, _ in
            // A producer may have created the topic since this was planned.
            let isRenamed =
                dryRun
                ? isTaken : wasFree && image.contains(kind, named: tenant.qualify(aside ?? ""))
            return RestoreTrashResponse(
                name: target,
                renamedExisting: isRenamed ? aside ?? "" : "",
                hasOldAccess: hasOldAccess
            )
        }
        // A former member that is still a peer may not know this condition.
        if isLastHolder, context.node.shard.controlPlane.cluster.commonLevel >= .safeDefaults {
            plan.conditions = [.lastHolder(item.id)]
        }
        // Write-back keys stay with the keyspace that is renamed.
        guard kind == .keyspace, isTaken, !dryRun else { return plan.dryRun(dryRun) }
        return plan.requiring(.flushed(tenant.id), of: tenant, in: context.image)
    }

    private func plan(
        restoringTenant item: TrashItem,
        in context: OperationContext
    ) throws -> Plan<RestoreTrashResponse> {
        let original = item.deletion.name
        guard name.isEmpty || name == original, renameExisting.isEmpty else {
            throw OperationError(
                .invalid,
                "a tenant keeps its name, which its logins contain; restore it without a new name"
            )
        }
        let change = TrashChange.restored(item.id, name: original, existingName: nil)
        try context.preview(.trashChanged(change))
        return Plan(.trashChanged(change), item.subject) { _, _ in
            RestoreTrashResponse(name: original, renamedExisting: "")
        }
        .dryRun(dryRun)
    }
}

/// Moves a restore's copy of a keyspace to the trash, under the original's name.
public struct TrashKeyspaceCopy: AdminOperation {
    private let copy: String
    private let original: String
    private let retention: Int64?

    /// Both are stored names in the same tenant; with `milliseconds`, the trash need not be on.
    public init(_ copy: String, of original: String, keptForAtLeast milliseconds: Int64? = nil) {
        retention = milliseconds
        self.copy = copy
        self.original = original
    }

    public var action: String { "DropKeyspace" }

    public func plan(in context: OperationContext) throws -> Plan<Void> {
        try context.requireClusterAdmin()
        let record = context.deletion(.keyspace, original, keptForAtLeast: retention).map {
            ClusterRecord.trashChanged(.replaced($0, copy: copy))
        }
        return Plan(record ?? .keyspaceDropped(copy), "keyspace \(copy)") { _, _ in }
    }
}

extension OperationContext {
    /// The record that moves a topic, keyspace or tenant to the trash; nil if deletions are permanent.
    func trashRecord(_ kind: TrashItem.Kind, _ name: String) -> ClusterRecord? {
        deletion(kind, name).map { .trashChanged(.deleted($0)) }
    }

    fileprivate func deletion(
        _ kind: TrashItem.Kind,
        _ name: String,
        keptForAtLeast minimum: Int64? = nil
    ) -> TrashItem.Deletion? {
        let now = node.wallClock.milliseconds
        return [image.trashRetention, minimum].compactMap(\.self).max().map {
            TrashItem.Deletion(kind, name, at: now, until: now + $0)
        }
    }

    fileprivate var isAdmin: Bool { authority.isTenantAdmin || authority.isClusterAdmin }

    /// Nil unless the caller may describe the item under the name that it had.
    fileprivate func summary(of item: TrashItem) -> TrashSummary? {
        let deletion = item.deletion
        guard let name = authority.visibleName(of: deletion.name, in: image.tenancy),
            deletion.kind == .tenant
                ? authority.isClusterAdmin
                : authority.allows(.describe, deletion.kind.resource(name))
        else { return nil }
        let (groups, loads) = (image.groups(of: item), node.shard.controlPlane.loads)
        return TrashSummary(
            id: item.id.number,
            kind: deletion.kind.name,
            name: name,
            deletedMs: deletion.time,
            expiresMs: deletion.deadline,
            isPaused: image.expiryPause(of: item) != nil,
            partitions: Int64(groups.count { image.partition(of: $0) != nil }),
            bytes: groups.reduce(0) { $0 + Int64(loads[$1]?.bytes ?? 0) },
            isNameTaken: image.contains(deletion.kind, named: deletion.name)
        )
    }

    /// The error for an item that the caller may not see does not say whether it exists.
    fileprivate func trashItem(_ id: UInt64) throws -> (TrashItem, TrashSummary) {
        guard let item = image.trash.items[key: TrashID(id)], let summary = summary(of: item) else {
            guard isAdmin else { throw OperationError.denied("trash item \(id)") }
            throw OperationError(.notInTrash(TrashID(id)))
        }
        return (item, summary)
    }

    /// Rejects a topic name that a creation, and so the restore of a backup, would reject.
    fileprivate func checkCollision(of name: String, in tenant: TenantRecord) throws {
        guard let other = image.topicName(collidingWith: name, in: tenant) else { return }
        throw AdminError(topic: name, collidesWith: TenantName.localName(of: other))
    }

    /// Authorizes and validates giving data a name; both names are without the tenant's prefix.
    fileprivate func checkRename(
        _ kind: TrashItem.Kind,
        _ old: String,
        to new: String,
        in tenant: TenantRecord
    ) throws {
        // ACLs go by name, so another name must not give access that the caller did not have.
        let needed: [ACLOperation] = old == new ? [.delete] : [.delete, .read, .alter]
        for operation in needed where !authority.allows(operation, kind.resource(old)) {
            throw OperationError(denying: operation, kind.resource(old))
        }
        guard authority.allows(.create, kind.resource(new)),
            old == new || authority.allows(.write, kind.resource(new))
        else { throw OperationError(denying: .create, kind.resource(new)) }
        guard kind == .topic else { return }
        for name in [old, new] where SystemTopic.isReserved(tenant.qualify(name)) {
            throw OperationError(denying: .create, kind.resource(name))
        }
        guard TopicName.isSound(new) else { throw AdminError(.topicNameMalformed(new.clipped)) }
        if let error = InternalTopics.rejection(of: ByteSlice(new)) { throw error }
    }
}

extension TrashRoom {
    /// Returns the items to purge before the record is proposed, or throws if it exceeds the caller's shares.
    mutating func reserve(
        for record: ClusterRecord,
        within shares: MetadataShares?
    ) throws -> [TrashItem] {
        let purges = try shares?.reserve(for: record, in: self) ?? items(toPurgeFor: record)
        admit(record, purging: purges)
        return purges
    }
}

extension TrashItem.Kind {
    fileprivate func resource(_ name: String) -> ACLResource {
        self == .topic ? .topic(ByteSlice(name)) : .keyspace(name)
    }
}
