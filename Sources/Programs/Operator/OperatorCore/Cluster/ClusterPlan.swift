/// The next step for a cluster.
///
/// The operator writes `status`, then the workload, and then takes the action. It may stop between any
/// two, so the planner must reach the same goal from each of those states.
public struct ClusterPlan: Sendable {
    public enum Action: Sendable, Equatable {
        case deletePod(Int)
        case deleteVolume(Int)
        case expandVolume(Int, size: String)
        case removeMember(String)
        case cancelRemoval(String)
        case finalizeUpgrade
    }

    public var status: ClusterSpec.Status
    public var workload: Workload
    public var action: Action?

    /// Whether nodes start with `--hold-feature-level`, which keeps a rollback possible.
    public var holdsFeatureLevel = false
}

/// Health checks over the first `count` nodes; each returns what fails, or nil.
struct HealthGate {
    let observed: ClusterObservation
    let names: ClusterNames
    let count: Int

    func podProblem(_ ordinal: Int) -> String? {
        guard let pod = observed.pods[ordinal] else { return "\(names.pod(ordinal)) has no Pod" }
        return pod.isReady
            ? nil : "\(names.pod(ordinal)) is not ready" + (pod.problem.map { " (\($0))" } ?? "")
    }

    /// Every node is a ready, live voter, and every group has a leader.
    var outage: String? {
        if let problem = (0..<count).compactMap(podProblem).first { return problem }
        guard let health = observed.health else { return unavailability }
        for ordinal in 0..<count {
            let name = names.pod(ordinal)
            guard let member = health.members[ordinal] else { return "\(name) is not a member" }
            if member.isDown { return "\(name) is down" }
            if member.isLearner { return "\(name) is still catching up" }
            if member.isLeaving { return "\(name) is being removed" }
        }
        return unavailability
    }

    /// The cluster has a quorum, and every group has a leader.
    var unavailability: String? { observed.unavailability }

    /// There is no outage, and every replica has caught up.
    var lag: String? {
        outage
            ?? (0..<count).first(where: isLagging).map { "\(names.pod($0)) has lagging replicas" }
    }

    func isLagging(_ ordinal: Int) -> Bool {
        observed.health?.members[ordinal].map { $0.inSyncReplicas < $0.replicas } ?? false
    }

    /// Stopping the node costs no group its majority, or waiting cannot change that.
    ///
    /// A group with one replica is never safe. If that counted, any tenant could block all upgrades.
    func risk(ofStopping ordinal: Int) -> String? {
        guard let health = observed.health else { return unavailability }
        let isSafe = health.members[ordinal]?.isSafeToStop ?? true
        return isSafe || health.underReplicated == 0
            ? nil : "some groups would lose their majority without \(names.pod(ordinal))"
    }
}
