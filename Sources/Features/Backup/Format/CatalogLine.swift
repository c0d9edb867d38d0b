internal import FoundationEssentials

/// A line of a stored catalog after its first, which is a `BackupCatalog` without tenants.
///
/// JSON takes ten times its size to encode or decode, so no line grows with the cluster. Each adds to the last
/// tenant, keyspace, topic or partition before it. The names of the cases and labels are the stored format.
enum CatalogLine: Codable, Sendable {
    /// Stands for the lines in another object, which has no such line itself.
    case part(object: String)
    case tenant(head: BackupCatalog.Tenant)
    case acls(items: [BackupCatalog.ACL])
    case revocations(items: [BackupCatalog.Revocation])
    case user(name: String, credentials: [BackupCatalog.Credential])
    case groupSettings(id: String, settings: [String: String])

    /// It continues the last group if that has the same ID.
    case group(id: Data, isShared: Bool, offsets: [BackupCatalog.GroupOffset])
    case keyspace(head: BackupCatalog.Keyspace)
    case keyspaceChunks(items: [BackupCatalog.Chunk])
    case topic(head: BackupCatalog.Topic)
    case partition(head: BackupCatalog.Partition)
    case partitionChunks(items: [BackupCatalog.Chunk])

    fileprivate static let itemsMax = 64
}

extension BackupCatalog.Tenant {
    func forEachLine(_ body: (CatalogLine) async throws -> Void) async throws {
        var head = self
        (head.acls, head.users, head.groupSettings) = ([], [:], [:])
        (head.groups, head.keyspaces, head.topics) = ([], [], [])
        head.revocations?.removeAll()
        head.shareGroups?.removeAll()
        try await body(.tenant(head: head))
        for items in acls.lines { try await body(.acls(items: items)) }
        for items in (revocations ?? []).lines { try await body(.revocations(items: items)) }
        for (name, credentials) in users.sorted(by: { $0.key < $1.key }) {
            try await body(.user(name: name, credentials: credentials))
        }
        for (id, settings) in groupSettings.sorted(by: { $0.key < $1.key }) {
            try await body(.groupSettings(id: id, settings: settings))
        }
        for (list, isShared) in [(groups, false), (shareGroups ?? [], true)] {
            for group in list {
                for offsets in group.offsets.lines {
                    try await body(.group(id: group.id, isShared: isShared, offsets: offsets))
                }
            }
        }
        for var keyspace in keyspaces {
            let chunks = exchange(&keyspace.chunks, with: [])
            try await body(.keyspace(head: keyspace))
            for items in chunks.lines { try await body(.keyspaceChunks(items: items)) }
        }
        for var topic in topics {
            let partitions = exchange(&topic.partitions, with: [])
            try await body(.topic(head: topic))
            for var partition in partitions {
                let chunks = exchange(&partition.chunks, with: [])
                try await body(.partition(head: partition))
                for items in chunks.lines { try await body(.partitionChunks(items: items)) }
            }
        }
    }

    /// Returns false if the line is out of place.
    fileprivate mutating func add(_ line: CatalogLine) -> Bool {
        switch line {
        case .part, .tenant: return false
        case .acls(let items): acls += items
        case .revocations(let items): return revocations?.append(contentsOf: items) != nil
        case .user(let name, let credentials): users[name] = credentials
        case .groupSettings(let id, let settings): groupSettings[id] = settings
        case .group(let id, false, let offsets): groups.add(offsets, to: id)
        case .group(let id, true, let offsets): return shareGroups?.add(offsets, to: id) != nil
        case .keyspace(let head): keyspaces.append(head)
        case .keyspaceChunks(let items):
            guard let last = keyspaces.indices.last else { return false }
            keyspaces[last].chunks += items
        case .topic(let head): topics.append(head)
        case .partition(let head):
            guard let last = topics.indices.last else { return false }
            topics[last].partitions.append(head)
        case .partitionChunks(let items):
            guard let topic = topics.indices.last, let last = topics[topic].partitions.indices.last
            else { return false }
            topics[topic].partitions[last].chunks += items
        }
        return true
    }
}

extension BackupCatalog {
    /// Returns false if the line is out of place.
    mutating func add(_ line: CatalogLine) -> Bool {
        guard case .tenant(let head) = line else {
            return !tenants.isEmpty && tenants[tenants.count - 1].add(line)
        }
        tenants.append(head)
        return true
    }
}

extension [BackupCatalog.Group] {
    fileprivate mutating func add(_ offsets: [BackupCatalog.GroupOffset], to id: Data) {
        guard last?.id == id else { return append(BackupCatalog.Group(id: id, offsets: offsets)) }
        self[count - 1].offsets += offsets
    }
}

extension Array {
    fileprivate var lines: some Sequence<[Element]> {
        stride(from: 0, to: count, by: CatalogLine.itemsMax).lazy.map {
            Array(self[$0...].prefix(CatalogLine.itemsMax))
        }
    }
}
