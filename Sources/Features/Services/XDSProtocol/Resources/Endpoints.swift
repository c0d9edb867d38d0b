internal import MartletServiceModel

extension ClusterLoadAssignment {
    private static let healthy: Int64 = 1
    private static let draining: Int64 = 3

    /// The instances of one zone that have the same weight.
    ///
    /// gRPC weighs localities but not the endpoints within one, so each weight gets a locality of its own.
    private struct Group: Hashable, Comparable {
        let zone: String
        let weight: Int

        static func < (left: Group, right: Group) -> Bool {
            (left.zone, left.weight) < (right.zone, right.weight)
        }
    }

    init(_ subset: Subset, of service: Service, for client: ClientContext) {
        // gRPC lets the calls to a removed endpoint finish, and cannot use a locality that only drains.
        let instances = service.endpoints.filter {
            $0.matches(subset.labels) && (client.isEnvoy || !$0.draining)
        }
        // Priorities must start at 0, so a zone without instances is not preferred.
        let preferred = client.profile.preferredZone.flatMap { zone in
            instances.contains { $0.zone == zone } ? zone : nil
        }
        let groups = Dictionary(grouping: instances) { Group(zone: $0.zone, weight: $0.weight) }
        let localities = groups.sorted { $0.key < $1.key }.map { group, members in
            let weight = group.weight * members.count { !$0.draining }
            return LocalityEndpoints(
                locality: Locality(zone: group.zone, subZone: "weight-\(group.weight)"),
                lbEndpoints: members.map(Self.endpoint),
                loadBalancingWeight: weight > 0 ? UInt32Value(weight) : nil,
                priority: preferred == nil || preferred == group.zone ? 0 : 1
            )
        }
        self.init(clusterName: subset.clusterName, endpoints: localities)
    }

    /// Whether any endpoint takes new requests.
    var isServing: Bool { endpoints.contains { $0.loadBalancingWeight != nil } }

    private static func endpoint(_ instance: ServiceInstance) -> LBEndpoint {
        LBEndpoint(
            endpoint: Endpoint(address: Address(instance.address, port: instance.port)),
            healthStatus: instance.draining ? draining : healthy,
            loadBalancingWeight: UInt32Value(instance.weight)
        )
    }
}
