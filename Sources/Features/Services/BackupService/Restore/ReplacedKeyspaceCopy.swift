internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletHost
internal import MartletModel
internal import MartletOperations

/// Puts a keyspace's contents in the trash, because a restore replaces them without deleting it.
struct ReplacedKeyspaceCopy: Sendable {
    private let restorer: Restorer
    private let original: KeyspaceRecord
    private let tenant: TenantRecord

    /// Nil if the trash is off, or the keyspace does not exist.
    init?(of name: String, in image: MetadataImage, _ restorer: Restorer) {
        guard image.trashRetention != nil, let original = image.keyspace(named: name),
            let tenant = image.tenancy.owner(of: name)
        else { return nil }
        self.restorer = restorer
        self.original = original
        self.tenant = tenant
    }

    private var cluster: ClusterAccess { restorer.cluster }

    /// The name while it is filled, by which a resumed job finds an unfinished copy.
    private var name: String {
        let importID = restorer.record.importID
        return tenant.qualify(
            original.partition?.staged(by: importID)
                ?? "replaced-\(original.group.number)-\(importID)"
        )
    }

    /// A partition's copy keeps its own ID, so that an undo can switch to all copies of a prefix at once.
    private var trashName: String { original.partition == nil ? original.name : name }

    /// Returns false if there is no room for a copy, which must not prevent the restore.
    func make() async throws -> Bool {
        do {
            try await discard()
            try await fill()
            try await cluster.client().perform(
                restorer.fence(
                    TrashKeyspaceCopy(name, of: trashName),
                    of: .keyspace(original.name, original.group),
                    in: cluster.metadata()
                )
            )
            return true
        } catch {
            await restorer.cleanUp(KeyspaceName.title(of: name)) { try await discard() }
            try Task.checkCancellation()
            if [.noSpace, .exhausted].contains(error.failureReason) {
                noteLoss()
                return false
            }
            throw CLIError(
                failure: "it was left as it is",
                cause: "its contents could not be copied to the trash: \(error)",
                fix: "remove the cause, or set \(Trash.retentionSetting) to 0 during the restore"
            )
        }
    }

    /// Gives the copy's space to the restore.
    func purge() async throws {
        let item = try await cluster.metadata().trash.items(of: tenant).last {
            $0.deletion.kind == .keyspace && $0.deletion.name == trashName
        }
        if let item { try await cluster.client().perform(PurgeTrashRequest(id: item.id.number)) }
        noteLoss()
    }

    private func noteLoss() {
        restorer.job.note(
            "\(KeyspaceName.title(of: original.name)): the trash has no room for what is replaced"
        )
    }

    private func fill() async throws {
        let policy = original.policy == PlacementPolicy() ? nil : KeyspacePolicy(original.policy)
        let local = TenantName.localName(of: original.name)
        let api = try await cluster.keyspace()
        try await KeyspaceImporter.run(into: name, options: .init(policy: policy), on: api) {
            importer in
            try await cluster.snapshot(of: local, in: tenant.id) { try await importer.write($0) }
        }
    }

    private func discard() async throws {
        let image = try await cluster.metadata()
        try restorer.checkOwnership(in: image)
        try await restorer.dropKeyspace(name, in: image)
    }
}

extension DurablePartition {
    /// The name of a restore's copy, which is placed and limited like the partition, but has no prefix.
    func staged(by importID: UInt64) -> String { copy(by: importID).keyspaceName }

    func copy(by importID: UInt64) -> DurablePartition {
        DurablePartition(prefixID: prefixID ^ importID, index: index)
    }
}
