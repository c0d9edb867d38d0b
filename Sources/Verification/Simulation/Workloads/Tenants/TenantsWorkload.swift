internal import MartletCheckers
internal import MartletController
internal import MartletGroups
internal import MartletModel

/// Secures the cluster, creates tenants, and keeps changing their access while their users work.
///
/// It suspends, deletes and restores tenants, changes ACLs and groups, revokes tokens and deletes users, by proposing the
/// records on the control group's leader.
final class TenantsWorkload: SimulationComponent, Workload, TurnObserver {
    static let tenants = [TenantName.ofDefault, "acme", "globex"]

    /// The rules with which each tenant begins and ends.
    private static let grants = [ACLResourceType.keyspace, .topic].map {
        ACLBinding($0, ACLBinding.wildcard, principal: ACLBinding.everyUser, operation: .all)
    }

    let context: SimulationContext
    private let network: ClientNetwork
    private let checker: TenantChecker
    private var random: SeededGenerator
    private var clients: [TenantClient] = []
    /// Guests that are being deleted, and whose clients continue for a while.
    private var retired: [TenantClient] = []

    init(_ network: ClientNetwork) {
        context = network.context
        self.network = network
        checker = TenantChecker(network.cluster)
        random = SeededGenerator(seed: context.options.seed, subsystem: "tenants")
    }

    func start() {
        guard options.hasTenants else { return }
        let users = Self.tenants.flatMap {
            [TenantUser(tenant: $0), TenantUser(tenant: $0, guest: 0)]
        }
        clients = users.map { TenantClient($0, network, checker: checker) }
        schedule(after: 0) { self.administer() }
        schedule(after: 0) { self.operate() }
    }

    func turnComputed(_ effects: ShardEffects, on host: ShardHost) {
        if options.hasTenants, host.observed.hasNewMetadata { checker.observe(host.node) }
    }

    var unfinishedWork: String? {
        clients.first { !$0.unserved.isEmpty }.map {
            "\($0.user.login) cannot write to its \($0.unserved[0])"
        }
    }

    private func operate() {
        guard clientsAreActive else { return }
        schedule(after: random.between(UInt64(1_000_000)...15_000_000)) { self.operate() }
        random.pick(clients + retired).operate()
    }

    private func administer() {
        guard clientsAreActive else { return }
        schedule(after: random.between(UInt64(10_000_000)...200_000_000)) { self.administer() }
        guard let leader = network.cluster.leader(of: .control), leader.isAwake(at: now),
            let image = leader.metadata, image.isFounded
        else { return }
        var records = missingRecords(in: image)
        if records.isEmpty, let tenant = image.tenancy[name: random.pick(Self.tenants)] {
            let isRestored = !isFaulty || random.happens(permille: 350)
            records = (isRestored ? restore(tenant) : restrict(tenant)).map { .tenancyChanged($0) }
            if !isRestored, !tenant.isDefault, random.happens(permille: 150) {
                let deletion = TrashItem.Deletion(.tenant, tenant.name, at: 0, until: .max)
                records = [.trashChanged(.deleted(deletion))]
            }
        }
        for record in records { network.cluster.propose(record, on: leader) }
    }

    private func missingRecords(in image: MetadataImage) -> [ClusterRecord] {
        guard image.tenancy.requiresAuthentication else {
            return [.tenancyChanged(.authenticationSet(isRequired: true, admins: ["root"]))]
        }
        if let item = image.trash.items.first {
            mark(.tenantRestored)
            return [.trashChanged(.restored(item.id, name: item.deletion.name, existingName: nil))]
        }
        let tenants = Self.tenants.filter { image.tenancy[name: $0] == nil }
        guard tenants.isEmpty else {
            return tenants.map {
                .tenancyChanged(.tenantCreated($0, admins: [], regions: [], quotas: Quotas()))
            }
        }
        let logins = clients.map(\.user.login)
        let deletions = image.users.users.map(\.name).filter { !logins.contains($0) }.map {
            ClusterRecord.ownerDeleted(.user($0), at: 0)
        }
        return deletions
            + logins.filter { image.users[$0] == nil }.map {
                ClusterRecord.userChanged(
                    UserChange(
                        name: $0,
                        credentials: [TenantClient.credential],
                        seed: ByteSlice([UInt8](repeating: 1, count: 32))
                    )
                )
            }
    }

    private func restore(_ tenant: TenantRecord) -> [TenancyChange] {
        var changes: [TenancyChange] =
            tenant.isSuspended ? [.tenantSuspended(tenant.name, false)] : []
        if !tenant.acls.allSatisfy(\.isAllowed) {
            changes.append(.aclsDeleted(tenant.id, [ACLFilter(isAllowed: false)]))
        }
        if !Self.grants.allSatisfy(tenant.acls.contains) {
            changes.append(.aclsCreated(tenant.id, Self.grants))
        }
        return changes
    }

    private func restrict(_ tenant: TenantRecord) -> [TenancyChange] {
        guard !tenant.acls.isEmpty else { return restore(tenant) }
        let index = random.pick(clients.indices.filter { clients[$0].user.tenant == tenant.name })
        let type = random.pick([ACLResourceType.keyspace, .topic])
        switch random.below(10) {
        case 0 where !tenant.isDefault: return [.tenantSuspended(tenant.name, true)]
        case 1:
            guard let id = clients[index].token?.id else { return [] }
            return [.accessChanged(tenant.id, .revoked(Revocation(id, at: 0)))]
        case 2:
            replaceGuest(at: index)
            return []
        case 3:
            return [
                .accessChanged(
                    tenant.id,
                    .groupSet(UserGroup("staff", members: [clients[index].user.name]))
                )
            ]
        case 4, 5:
            return [
                .aclsDeleted(
                    tenant.id,
                    [ACLFilter(type: type, operation: random.pick([nil, .all]))]
                )
            ]
        default:
            let rule = ACLBinding(
                type,
                type == .topic ? ByteSlice(TenantClient.topic) : "default",
                principal: random.pick([ACLBinding.everyUser, "User:ann", "Group:staff"]),
                host: random.pick([ACLBinding.everyHost, "10.0.0.0/8"]),
                operation: random.pick([.read, .write]),
                isAllowed: random.happens(permille: 400)
            )
            return [.aclsCreated(tenant.id, [rule])]
        }
    }

    private func replaceGuest(at index: Int) {
        let former = clients[index]
        guard let number = former.user.guest else { return }
        clients[index] = TenantClient(
            TenantUser(tenant: former.user.tenant, guest: number + 1),
            network,
            checker: checker
        )
        retired.append(former)
        schedule(after: 1_000_000_000) { self.retired.removeFirst() }
    }
}
