internal import MartletController
internal import MartletModel
internal import MartletOperations
internal import MartletResources

/// Finds the planned keyspaces and tenant regions that the cluster's nodes cannot hold.
///
/// Neither has a dry run, so they are tried on a copy of the metadata.
struct PlacementCheck {
    private let caller: Caller
    private var controller: Controller

    init(for caller: Caller, in image: MetadataImage) {
        self.caller = caller
        controller = Controller(image: image)
    }

    mutating func check(_ planned: PlannedChange) throws(APIError) {
        guard let record = record(of: planned),
            case .refused(let refusal) = controller.apply(record)
        else { return }
        switch refusal {
        // This passes by itself.
        case .placement(.notEnabled): return
        case .placement, .tenancy(.regionNotAllowed):
            throw APIError(APIError(.conflict, OperationError(refusal).message), in: planned.change)
        // Other limits may depend on changes that are not replayed.
        default: return
        }
    }

    /// Nil also if the caller may not make the change, so that the check tells it nothing about the nodes.
    private func record(of planned: PlannedChange) -> ClusterRecord? {
        let (tenant, name) = (planned.change.tenant, planned.change.name)
        let stored = controller.image.tenancy[name: tenant]?.qualify(name)
        let rights = caller.permissions
        switch planned.operation {
        case .createTenant(let new):
            let (admins, regions) = (new.admins ?? [], new.regions ?? [])
            return .tenancyChanged(
                .tenantCreated(tenant, admins: admins, regions: regions, quotas: Quotas())
            )
        case .updateTenant(let update):
            return update.regions.map {
                .tenancyChanged(.tenantUpdated(tenant, admins: nil, regions: $0))
            }
        case .createKeyspace(let keyspace):
            let policy = PlacementPolicy().amended(by: keyspace)
            guard let stored, policy != PlacementPolicy(),
                rights.allows(.create, .keyspace(name)) || rights.allows(.create, .cluster)
            else { return nil }
            return .placedKeyspaceCreated(stored, policy)
        case .updateKeyspace(let keyspace):
            guard let stored, let old = controller.image.keyspace(named: stored),
                rights.allows(.alter, .keyspace(name))
            else { return nil }
            return .keyspacePolicySet(stored, old.policy.amended(by: keyspace))
        default: return nil
        }
    }
}

extension PlacementPolicy {
    fileprivate func amended(by keyspace: KeyspaceResource) -> PlacementPolicy {
        PlacementPolicy(
            replicas: keyspace.replicas.map { Int($0) } ?? replicas,
            regions: keyspace.regions ?? regions,
            leaderRegion: keyspace.leaderRegion == "" ? nil : keyspace.leaderRegion ?? leaderRegion
        )
    }
}
