internal import MartletClientCore
internal import MartletController
internal import MartletCryptography
internal import MartletModel
internal import MartletOperations
internal import MartletResources

/// Runs the operations of one tenant's plan on a copy of the metadata, so that each sees the earlier ones.
final class Rehearsal: OperationExecutor {
    private(set) var image: MetadataImage
    private let tenant: String
    private let caller: Caller

    /// Stands for every new user's password, so that a plan costs only one hash.
    private var userTemplate: SetUserRequest?

    /// Whether an earlier change may have dropped partitions, which the copy then still has.
    private var hasChangedPrefix = false
    private var lastPrefixID: UInt64 = 0

    init(of tenant: String, for caller: Caller, on image: MetadataImage) {
        self.tenant = tenant
        self.caller = caller
        self.image = image
    }

    var hasTenant: Bool { image.tenancy[name: tenant] != nil }

    func execute<Operation: AdminOperation>(_ operation: Operation) async throws {
        var client: NodeClient = caller.client
        if operation is any TopicOperation, let owner = image.tenancy[name: tenant] {
            client = client.delegate(in: owner.id)
        }
        image = try await client.rehearse(operation, on: image)
    }

    func createUser(_ name: String) async throws {
        if userTemplate == nil {
            userTemplate = try await caller.hash {
                SetUserRequest(name: "", password: ByteSlice("rehearsal"), isNew: true)
            }
        }
        guard var request = userTemplate else { return }
        request.name = name
        try await execute(request)
    }

    /// Creates the partitions of a new durable prefix, and otherwise checks only the placement.
    func setPrefix(_ wanted: CachePrefixResource, isNew: Bool) async throws {
        if !isNew { hasChangedPrefix = true }
        guard wanted.mode == .durable, let owner = image.tenancy[name: tenant] else { return }
        let count: Int = wanted.partitions ?? CachePrefixResource.defaultPartitions
        // The empty prefix may keep the default partition, which counts towards no quota.
        guard !hasChangedPrefix, !wanted.name.isEmpty || count > 1 else {
            return try await checkPlacement(wanted.policy, in: owner)
        }
        lastPrefixID += 1
        for index in 0..<count {
            let name = DurablePartition(prefixID: lastPrefixID, index: index).keyspaceName
            try await execute(CreateKeyspace(owner.qualify(name), policy: wanted.policy))
        }
    }

    /// Tries the policy on the default partition, and discards the result.
    private func checkPlacement(_ policy: KeyspacePolicy, in owner: TenantRecord) async throws {
        guard policy != KeyspacePolicy() else { return }
        let name: String = owner.qualify(DurablePartition.ofDefault.keyspaceName)
        guard image.keyspace(named: name) != nil else {
            _ = try await caller.client.rehearse(CreateKeyspace(name, policy: policy), on: image)
            return
        }
        let request = SetKeyspacePolicyRequest(
            name: name,
            policy: policy,
            setReplicas: true,
            setRegions: true,
            setLeaderRegion: true
        )
        _ = try await caller.client.rehearse(request, on: image)
    }
}
