internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletFormats
internal import MartletHost
internal import MartletModel

/// What a restore does with the access that a keyspace holds itself: etcd's users and roles, or a mesh's CA and callers.
struct KeyspaceAccess: Sendable {
    /// Whether the backup's users and roles are left out.
    private(set) var isOutdated: Bool = false

    /// Each completes a sentence about how the restore would open the keyspace to someone.
    private(set) var exposures: [String] = []

    /// The users and roles that it gets.
    private var records: [AccessRecord] = []

    var changes: [String] { records.compactMap(\.change) }

    var logins: [String] {
        records.compactMap { if case .user(let user) = $0.record { user.name } else { nil } }
    }

    /// Unless the backup `isTrusted`, its users count only if the original keyspace still has exactly those.
    init(
        _ keyspace: BackupCatalog.Keyspace,
        of tenant: BackupCatalog.Tenant,
        isTrusted: Bool,
        in image: MetadataImage,
        _ restorer: Restorer
    ) async throws {
        guard DurablePartition(keyspaceName: keyspace.name) == nil else { return }
        let request: RestoreRequest = restorer.request
        let saved: Head = try await Head.read { head in
            var joiner = KeyspaceJoiner(keyspace)
            for chunk in keyspace.chunks {
                try await restorer.reader.forEach([chunk]) { try head.append(joiner.join($1)) }
            }
        }
        let target = LiveKeyspace(keyspace.name, of: tenant.name, in: image, restorer.cluster)
        let source: String = request.tenant ?? tenant.name
        let original = LiveKeyspace(
            request.keyspace.map(TenantName.localName) ?? keyspace.name,
            of: source,
            in: image,
            restorer.cluster
        )
        if !isTrusted, keyspace.name == SystemKeyspaceName.services.rawValue {
            let mesh = try await SavedMesh(keyspace, restorer.reader)
            let live = LiveKeyspace(keyspace.name, of: source, in: image, restorer.cluster)
            exposures = try await mesh.exposures(comparedWith: live)
            // An earlier copy of the tenant has its own changes; one that is being imported has none.
            if source != tenant.name, exposures.isEmpty,
                try await target?.call(AuthStatusRequest()) != nil
            {
                exposures = try await mesh.exposures(comparedWith: target)
            }
        }
        // The import keeps such a table, because open sessions refer to its users by number.
        if let status = try await target?.call(AuthStatusRequest()), status.authRevision > 1 {
            restorer.job.note(
                "\(tenant.item(keyspace)) keeps its current etcd users and roles, with authentication "
                    + (status.enabled ? "enabled" : "disabled")
            )
            return
        }
        let isOpen: Bool = !image.tenancy.requiresAuthentication
        var current: [AccessRecord]?
        do {
            if !isTrusted, isOpen || !saved.records.isEmpty {
                current = try await original?.users()
            }
        } catch {
            try Task.checkCancellation()
            if isOpen {
                exposures.append("may be open to everyone, because its original cannot be read")
            }
        }
        isOutdated = !isTrusted && !saved.records.isEmpty && saved.records != current
        records = isOutdated ? [] : saved.records
        if isOpen, !records.contains(where: \.requiresLogin),
            (current ?? saved.records).contains(where: \.requiresLogin)
        {
            exposures.append("would be open to everyone, because its etcd users are not restored")
        }
    }
}

/// The mesh's CA and the services' policies in a backup of `__martlet_services`.
private struct SavedMesh {
    private static let authorityKey: ByteSlice = "xds/ca"

    private var authority: ByteSlice?
    private var policies: [ByteSlice: ServiceAdmission] = [:]

    init(_ keyspace: BackupCatalog.Keyspace, _ reader: BackupReader) async throws {
        var (authority, policies): (ByteSlice?, [ByteSlice: ServiceAdmission]) = (nil, [:])
        try await reader.forEachVersion(in: keyspace) { version in
            if version.key == Self.authorityKey {
                authority = version.isTombstone ? nil : ByteSlice(version.value.array)
            } else if ServiceAdmission.keys.contains(version.key) {
                policies[ByteSlice(version.key.array)] =
                    version.isTombstone ? nil : ServiceAdmission(policy: version.value)
            }
        }
        (self.authority, self.policies) = (authority, policies)
    }

    /// Whom it would admit that a keyspace does not; with nil, nothing of it is confirmed.
    ///
    /// Contents are compared, because a keyspace that was dropped and created again has other revisions.
    func exposures(comparedWith live: LiveKeyspace?) async throws -> [String] {
        var exposures: [String] = []
        if let authority {
            let current: RangeResponse? = try await live?.call(RangeRequest(key: Self.authorityKey))
            if current?.kvs.first?.value != authority {
                exposures.append(
                    "would get back a mesh CA that may have been replaced or deleted since the backup"
                )
            }
        }
        var opened: [ByteSlice] = []
        var unconfirmed: [ByteSlice: ServiceAdmission] = policies.filter {
            $0.value.rejectsCaller(of: nil)
        }
        try await live?.forEach(in: ServiceAdmission.keys) { entry in
            unconfirmed[entry.key] = nil
            if ServiceAdmission(policy: entry.value).rejectsCaller(of: policies[entry.key]) {
                opened.append(entry.key)
            }
        }
        if !opened.isEmpty {
            exposures.append(
                "would admit callers that the mtls or allowed_callers of these services reject now: "
                    + Self.services(of: opened)
            )
        }
        if !unconfirmed.isEmpty {
            exposures.append(
                "may admit callers that have been removed from these services, which have no policy "
                    + "to compare with: \(Self.services(of: Array(unconfirmed.keys)))"
            )
        }
        return exposures
    }

    private static func services(of keys: [ByteSlice]) -> String {
        let start: Int = ServiceAdmission.keys.lowerBound.count
        let names: [String] = keys.map { $0[start..<$0.count].text }
        return names.sorted().abridged()
    }
}

/// The parts of a snapshot that precede its keys.
private struct Head {
    private struct Complete: Error {}

    private static let stepBytes: Int = 64 << 10

    private(set) var records: [AccessRecord] = []
    private var decoder = KeyspaceFileDecoder()

    /// `fill` appends the snapshot, and is interrupted at the first key.
    static func read(_ fill: (inout Head) async throws -> Void) async throws -> Head {
        var head = Head()
        do { try await fill(&head) } catch is Complete { return head }
        return head
    }

    mutating func append(_ bytes: ByteSlice) throws {
        for start in stride(from: 0, to: bytes.count, by: Self.stepBytes) {
            let end: Int = min(start + Self.stepBytes, bytes.count)
            for item in try decoder.append(bytes[start..<end]) {
                switch item {
                case .access(let record): records.append(record)
                case .header, .lease: continue
                case .version: throw Complete()
                }
            }
        }
    }
}

/// A keyspace that the cluster has.
private struct LiveKeyspace {
    private static let keysPerPage: Int64 = 64

    private let name: String
    private let tenant: TenantID
    private let cluster: ClusterAccess

    init?(_ name: String, of tenant: String, in image: MetadataImage, _ cluster: ClusterAccess) {
        guard let record = image.tenancy[name: tenant],
            image.keyspace(named: record.qualify(name)) != nil
        else { return nil }
        (self.name, self.tenant, self.cluster) = (name, record.id, cluster)
    }

    /// Its etcd users and roles, as a snapshot has them.
    func users() async throws -> [AccessRecord]? {
        guard let status = try await call(AuthStatusRequest()) else { return nil }
        guard status.authRevision > 1 else { return [] }
        return try await cluster.retrying {
            try await Head.read { head in
                try await cluster.snapshot(of: name, in: tenant) { try head.append($0) }
            }.records
        }
    }

    func forEach(in keys: Range<ByteSlice>, _ visit: (KeyValue) -> Void) async throws {
        var request = RangeRequest(
            key: keys.lowerBound,
            rangeEnd: keys.upperBound,
            limit: Self.keysPerPage
        )
        while let page = try await call(request) {
            for entry in page.kvs { visit(entry) }
            guard page.more, let last = page.kvs.last else { return }
            request.key = ByteSlice(last.key.array + [0])
        }
    }

    /// Nil while an import keeps clients out.
    func call<Request: EtcdRequest>(_ request: Request) async throws -> Request.Response? {
        try await cluster.retrying {
            guard try await cluster.revision(of: name, in: tenant) != nil else { return nil }
            return try await cluster.keyspace(name, in: tenant).call(request)
        }
    }
}

extension AccessRecord {
    fileprivate var requiresLogin: Bool {
        if case .settings(let settings) = record { settings.isEnabled } else { false }
    }

    fileprivate var change: String? {
        switch record {
        case .settings(let settings): settings.isEnabled ? "enable etcd's authentication" : nil
        case .user(let user):
            "add etcd user \(user.name) with roles [\(user.roles.joined(separator: ", "))]"
        case .role(let role): "add etcd role \(role.name)"
        case nil: nil
        }
    }
}
