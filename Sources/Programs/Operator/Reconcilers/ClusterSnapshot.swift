import MartletAdminClient

/// A cluster's objects and health, read without a cache: a stale Pod could make two nodes stop at once.
struct ClusterSnapshot {
    let set: StatefulSet?
    private(set) var pods: [Int: Pod] = [:]
    private(set) var claims: [Int: PersistentVolumeClaim] = [:]
    private(set) var certificates: [Authority: Secret] = [:]

    /// The nodes whose admin API is used.
    private(set) var contacts: [Int] = []
    private(set) var observation = ClusterObservation(report: .success(ClusterReport()))

    init(of cluster: Cluster, _ environment: Environment) async throws {
        let (client, names) = (environment.client, environment.names(of: cluster))
        func list<Object: KubernetesObject>(_ type: Object.Type) async throws -> [Object] {
            try await client.list(type, in: cluster.key.namespace, selector: names.selector).items
        }
        set = try await client.get(StatefulSet.self, cluster.key)
        for pod in try await list(Pod.self) {
            if let ordinal = names.ordinal(ofPod: pod.key.name) { pods[ordinal] = pod }
        }
        for claim in try await list(PersistentVolumeClaim.self) {
            if let ordinal = names.ordinal(ofVolume: claim.key.name) { claims[ordinal] = claim }
        }
        for authority in Authority.allCases {
            certificates[authority] = try await client.get(Secret.self, names.tls(authority))
        }
        observation.authorities = Authority.allCases.filter {
            certificates[$0].map { names.isManaged($0.metadata) } ?? true
        }
        observation.workload = set.flatMap(Workload.stored)
        observation.isWorkloadObserved = set?.status?.observedGeneration == set?.metadata.generation
        observation.pods = pods.mapValues(PodState.init)
        observation.volumes = claims.mapValues(VolumeState.init)
        contacts = observation.contacts(for: cluster.status)
        do {
            let report = try await environment.withAdmin(of: cluster, nodes: contacts) { admin, _ in
                try await Self.report(from: admin, names)
            }
            observation.report = .success(report)
        } catch {
            try Task.checkCancellation()
            observation.report = .failure(Outcome(error))
        }
    }

    private static func report(
        from admin: AdminClient,
        _ names: ClusterNames
    ) async throws -> ClusterReport {
        let membership = try await admin.membership()
        let (levels, moves) = try await (admin.featureLevels(), admin.moves())
        var report = ClusterReport()
        for node in membership.cluster.nodes {
            guard let ordinal = node.peerUrls.compactMap(names.ordinal(ofPeer:)).first else {
                continue
            }
            var member = ClusterReport.Member(id: node.id)
            (member.isDown, member.isLearner) = (node.down, node.learner)
            (member.isLeaving, member.isSafeToStop) = (node.leaving, node.safeToStop)
            (member.replicas, member.inSyncReplicas) = (
                Int(node.replicas), Int(node.inSyncReplicas)
            )
            report.members[ordinal] = member
        }
        report.leaderless = Int(membership.cluster.leaderless)
        report.underReplicated = Int(membership.cluster.underReplicated)
        // Waiting for a node that is down would not give a group its vote.
        for node in membership.removedNodes {
            report.handovers += Int(
                node.replicas - node.offlineReplicas + (node.down ? 0 : node.votes)
            )
        }
        report.moves = Int(moves.activeCount + (moves.paused ? 0 : moves.plannedCount))
        (report.featureLevel, report.newestFeatureLevel) = (levels.level, levels.newestLevel)
        report.canFinalize = levels.nodes.allSatisfy {
            !$0.down && $0.supportedLevel == levels.newestLevel
        }
        return report
    }
}
