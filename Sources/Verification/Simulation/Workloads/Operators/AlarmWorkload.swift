internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel

/// Raises alarms, and disarms them together with those that a full keyspace raises by itself.
final class AlarmWorkload: SimulationComponent, Workload {
    let context: SimulationContext
    private let cluster: Cluster
    private let catalog: GroupCatalog
    /// One client per keyspace, in the order of `GroupCatalog.keyspaceGroups`.
    private let clients: [EtcdClient]

    init(_ network: ClientNetwork, monitors: Monitors) {
        context = network.context
        cluster = network.cluster
        catalog = monitors.catalog
        clients = monitors.keyspaces.all.map {
            EtcdClient(network, name: "alarms", keyspace: $0.name)
        }
    }

    func raise() {
        guard let group = pickGroup(), let leader = cluster.leader(of: group) else { return }
        mark(.alarmRaised)
        let type: AlarmType = faultRandom.happens(permille: 500) ? .corrupt : .noSpace
        let member = faultRandom.pick(cluster.nodes).id.number
        send(AlarmRequest(action: .activate, memberID: member, alarm: type), group, to: leader)
        schedule(after: faultRandom.heavyTailed(400_000_000)) { self.disarm() }
    }

    /// Disarms the alarms of one keyspace or, after the faults have ended, of all.
    func disarm() {
        let groups = isFaulty ? pickGroup().map { [$0] } ?? [] : catalog.keyspaceGroups
        for group in groups {
            guard let leader = cluster.leader(of: group) else { continue }
            for raised in leader.keyspace(group)?.alarms.members ?? [] {
                mark(.alarmDisarmed)
                let request = AlarmRequest(
                    action: .deactivate,
                    memberID: raised.memberID,
                    alarm: raised.alarm
                )
                send(request, group, to: leader)
            }
        }
    }

    func assistRecovery() { disarm() }

    private func pickGroup() -> GroupID? {
        catalog.keyspaceGroups.isEmpty ? nil : faultRandom.pick(catalog.keyspaceGroups)
    }

    private func send(_ request: AlarmRequest, _ group: GroupID, to node: SimulatedNode) {
        guard node.isAwake(at: now), let index = catalog.keyspaceGroups.firstIndex(of: group) else {
            return
        }
        clients[index].send(.alarm, request, to: node)
    }
}
