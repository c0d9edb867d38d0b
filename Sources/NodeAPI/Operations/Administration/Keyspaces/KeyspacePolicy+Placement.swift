public import MartletController
public import MartletModel

extension KeyspacePolicy {
    public init(_ policy: PlacementPolicy) {
        self.init(
            replicas: Int64(policy.replicas ?? 0),
            regions: policy.regions,
            leaderRegion: policy.leaderRegion ?? ""
        )
    }

    /// Validates the fields that the control log could not hold; the controller checks the rest.
    func validated() throws -> PlacementPolicy {
        guard [0, 3, 5].contains(replicas) else {
            throw OperationError(.placement(.invalidKeyspaceReplicas(Int(replicas))))
        }
        let leader = leaderRegion.isEmpty ? [] : [leaderRegion]
        guard regions.count <= PlacementPolicy.regionsMax,
            (regions + leader).allSatisfy(RegionName.isValid)
        else { throw OperationError(.placement(.invalidRegions)) }
        var seen: Set<String> = []
        return PlacementPolicy(
            replicas: replicas == 0 ? nil : Int(replicas),
            regions: regions.filter { seen.insert($0).inserted },
            leaderRegion: leader.first
        )
    }
}
