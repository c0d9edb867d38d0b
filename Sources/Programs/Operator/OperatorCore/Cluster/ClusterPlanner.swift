public import FoundationEssentials

/// Decides the next step from a Cluster's spec, its status and an observation; it keeps no other state.
public struct ClusterPlanner {
    /// A cluster of more than one node has at least this many, because two tolerate no failure.
    static let foundersMax = 3

    /// The feature level of 0.3.0, the first release whose nodes issue their own certificates.
    static let issuingLevel = 16

    private let spec: ClusterSpec
    private let observed: ClusterObservation
    private let names: ClusterNames
    private var plan: ClusterPlan

    private var replicas: Int { plan.workload.replicas }
    private var gate: HealthGate { HealthGate(observed: observed, names: names, count: replicas) }

    /// Throws if the spec is invalid, in which case only `repair` may change something.
    public static func plan(
        _ cluster: Cluster,
        _ observed: ClusterObservation,
        names: ClusterNames,
        now: Date
    ) throws(Outcome) -> ClusterPlan {
        let spec = try cluster.decodedSpec.get()
        let desired = try PodTemplate(spec, names, observed.authorities)
        let workload = observed.workload ?? initialWorkload(spec, desired, observed)
        guard spec.replicas >= foundersMax || spec.replicas == 1 && workload.replicas == 1 else {
            throw Outcome(
                .invalidSpec,
                "replicas must be at least \(foundersMax), or 1 for a cluster that has never had more"
            )
        }
        var planner = ClusterPlanner(
            spec: spec,
            observed: observed,
            names: names,
            plan: ClusterPlan(status: cluster.status, workload: workload)
        )
        let step = planner.nextStep(towards: desired, now: now)
        planner.report(step, of: cluster.metadata, now: now)
        return planner.plan
    }

    /// Returns the next step in replacing a lost volume, which does not depend on a valid spec.
    public static func repair(
        _ cluster: Cluster,
        _ observed: ClusterObservation,
        names: ClusterNames
    ) -> ClusterPlan.Action? {
        guard let spec = cluster.spec, spec.paused != true, let workload = observed.workload else {
            return nil
        }
        var planner = ClusterPlanner(
            spec: spec,
            observed: observed,
            names: names,
            plan: ClusterPlan(status: cluster.status, workload: workload)
        )
        _ = planner.replaceLostVolume()
        return planner.plan.action
    }

    /// Starts the founders, and every node that left a volume behind, which may hold the only copy of something.
    private static func initialWorkload(
        _ spec: ClusterSpec,
        _ template: PodTemplate,
        _ observed: ClusterObservation
    ) -> Workload {
        let retained = observed.volumes.filter { !$0.value.isTerminating }.keys.max() ?? 0
        return Workload(
            replicas: max(min(spec.replicas, foundersMax), retained + 1),
            template: template,
            storage: spec.storage
        )
    }

    /// Returns nil if nothing is in progress.
    private mutating func nextStep(towards desired: PodTemplate, now: Date) -> Outcome? {
        if spec.paused == true { return Outcome(.paused, "spec.paused is set") }
        if observed.workload == nil { return Outcome(.starting, "creating the nodes") }
        if let step = deleteRetiredVolume() ?? replaceLostVolume() { return step }
        // A removed node exits, and would join again if a rollout replaced its Pod.
        if plan.status.removal?.node == replicas - 1 { return scaleDown() }
        plan.status.removal = nil
        var rollout = RolloutPlanner(plan, towards: desired, spec.upgrade, gate, now: now)
        let step = rollout.nextStep()
        plan = rollout.plan
        // Until its first node is touched, a blocked upgrade may be waiting for the scaling.
        if let step, step.reason != .upgradeBlocked || rollout.hasBegun { return step }
        return scale() ?? step ?? finalize() ?? expandVolume()
    }

    private mutating func deleteRetiredVolume() -> Outcome? {
        guard let uid = plan.workload.retiredVolume else { return nil }
        guard let volume = observed.volumes[replicas], volume.uid == uid else {
            plan.workload.retiredVolume = nil
            return nil
        }
        // A group without a leader may have its only copy there.
        guard !volume.isTerminating, gate.unavailability == nil else { return nil }
        plan.action = .deleteVolume(replicas)
        return Outcome(.scalingDown, "deleting the volume of \(names.pod(replicas))")
    }

    /// A Pod that starts on an empty volume replaces its old member by itself.
    private mutating func replaceLostVolume() -> Outcome? {
        guard gate.unavailability == nil else { return nil }
        for ordinal in 0..<replicas {
            guard let volume = observed.volumes[ordinal], volume.isLost || volume.isTerminating
            else { continue }
            let pod = observed.pods[ordinal]
            let isSafeToStop = observed.health?.members[ordinal]?.isSafeToStop == true
            if pod?.isReady == true, gate.lag != nil || !isSafeToStop { continue }
            if !volume.isTerminating {
                plan.action = .deleteVolume(ordinal)
            } else if pod?.isTerminating == false {
                plan.action = .deletePod(ordinal)
            } else {
                continue
            }
            return Outcome(.replacingVolume, "replacing the volume of \(names.pod(ordinal))")
        }
        return nil
    }

    private mutating func scale() -> Outcome? {
        if spec.replicas < replicas { return scaleDown() }
        // A Pod can add itself just before it is scaled away.
        let surplus = observed.health?.members.filter { $0.key >= spec.replicas } ?? [:]
        if let (ordinal, member) = surplus.max(by: { $0.key < $1.key }) {
            if !member.isLeaving { plan.action = .removeMember(member.id) }
            return Outcome(.scalingDown, "removing \(names.pod(ordinal)), which has no Pod")
        }
        guard spec.replicas > replicas else {
            // The last node has to join before the scaling is over.
            guard plan.status.conditions["Ready"]?.reason == Reason.scalingUp.text else {
                return nil
            }
            return gate.outage.map { Outcome(.scalingUp, "waiting for all nodes: \($0)") }
        }
        let name = names.pod(replicas)
        let isVacant = plan.workload.retiredVolume == nil && observed.pods[replicas] == nil
        // One at a time, because a cluster accepts few learners.
        if let problem = gate.outage ?? (isVacant ? nil : "its previous Pod is still stopping") {
            return Outcome(.scalingUp, "waiting to add \(name): \(problem)")
        }
        plan.workload.replicas += 1
        return Outcome(.scalingUp, "adding \(name)")
    }

    /// The last Pod runs until the cluster has moved all of its data and removed its member.
    private mutating func scaleDown() -> Outcome {
        let last = replicas - 1
        let name = names.pod(last)
        func waiting(_ problem: String?) -> Outcome {
            Outcome(.scalingDown, "waiting to remove \(name): \(problem ?? "")")
        }
        guard let health = observed.health else { return waiting(gate.unavailability) }
        guard plan.workload.retiredVolume == nil else {
            return waiting("\(names.pod(replicas)) is still stopping")
        }
        guard let member = health.members[last] else {
            guard health.handovers == 0 else {
                return waiting("\(health.handovers) replicas and votes are still moving")
            }
            plan.workload.replicas = last
            plan.workload.retiredVolume = observed.volumes[last]?.uid
            return Outcome(.scalingDown, "stopping \(name), which is no longer a member")
        }
        guard spec.replicas < replicas else {
            if member.isLeaving, member.id == plan.status.removal?.member {
                plan.action = .cancelRemoval(member.id)
            } else {
                plan.status.removal = nil
            }
            return Outcome(.scalingUp, "keeping \(name)")
        }
        if !member.isLeaving {
            // The last node itself may be down, which can be the reason to scale down.
            let others = HealthGate(observed: observed, names: names, count: spec.replicas)
            if let problem = others.outage { return waiting(problem) }
            plan.status.removal = ClusterSpec.Removal(node: last, member: member.id)
            plan.action = .removeMember(member.id)
        }
        return Outcome(.scalingDown, "moving \(member.replicas) replicas off \(name)")
    }

    private mutating func finalize() -> Outcome? {
        guard let health = observed.health, health.featureLevel < health.newestFeatureLevel,
            health.canFinalize, spec.upgrade.finalize == .automatic, gate.lag == nil
        else { return nil }
        plan.action = .finalizeUpgrade
        return Outcome(.finalizing, "raising the feature level to \(health.newestFeatureLevel)")
    }

    private mutating func expandVolume() -> Outcome? {
        let size = spec.storage.size
        let small = (0..<replicas).first { ordinal in
            guard let volume = observed.volumes[ordinal], volume.isBound else { return false }
            return !volume.isTerminating && volume.requestedBytes < Quantity.parse(size) ?? 0
        }
        guard let small else { return nil }
        plan.action = .expandVolume(small, size: size)
        return Outcome(.expandingVolume, "growing the volume of \(names.pod(small)) to \(size)")
    }
}

extension ClusterSpec.Status {
    /// Sets the condition `Available`, which does not depend on a valid spec.
    public mutating func reportAvailability(
        _ observed: ClusterObservation,
        of object: ObjectMeta,
        now: Date
    ) {
        let outage = observed.unavailability.map { Outcome(.clusterUnavailable, $0) }
        let available = Outcome(.healthy, "every group has a leader")
        set("Available", outage == nil, outage ?? available, of: object, now: now)
    }
}

extension ClusterPlanner {
    private mutating func report(_ step: Outcome?, of object: ObjectMeta, now: Date) {
        var status = plan.status
        (status.replicas, status.selector) = (observed.pods.count, names.selector)
        status.readyReplicas = observed.pods.values.count(where: \.isReady)
        status.image = plan.workload.stable?.image
        if let health = observed.health {
            status.featureLevel = health.featureLevel
            status.newestFeatureLevel = health.newestFeatureLevel
        }
        let images = observed.pods.values.map(\.image) + [plan.workload.template.image]
        plan.holdsFeatureLevel =
            plan.workload.stable.map { stable in images.contains { $0 != stable.image } } == true
            || status.featureLevel ?? 0 < status.newestFeatureLevel ?? 0

        let healthy = Outcome(.healthy, "\(replicas) of \(replicas) nodes are healthy")
        let degraded = degradation.map {
            Outcome(plan.workload.stable == nil ? .starting : .degraded, $0)
        }
        let rolledBack = status.failedRollout.map { Outcome(.rolledBack, $0.message) }
        let isOld = status.newestFeatureLevel ?? .max < Self.issuingLevel
        let advice = "nodes before 0.3.0 cannot renew certificates: upgrade before they expire"
        let outdated =
            isOld && !observed.authorities.isEmpty ? Outcome(.imageOutdated, advice) : nil
        let problem = step ?? rolledBack ?? degraded ?? outdated
        status.set("Ready", problem == nil, problem ?? healthy, of: object, now: now)

        status.reportAvailability(observed, of: object, now: now)

        let moves = observed.health?.moves ?? 0
        let work = step ?? (moves > 0 ? Outcome(.rebalancing, "\(moves) moves are left") : nil)
        let idle = Outcome(.reconciled, "nothing is in progress")
        let isWorking = work != nil && work?.reason != .paused
        status.set("Progressing", isWorking, work ?? idle, of: object, now: now)

        let isBack = rolledBack != nil && step?.reason != .rollingBack
        let none = Outcome(.reconciled, "the requested revision has not been rolled back")
        let rollback = (step?.reason == .rollingBack ? step : rolledBack) ?? none
        status.set("RolledBack", isBack, rollback, of: object, now: now)
        plan.status = status
    }

    private var degradation: String? {
        let lost = (0..<replicas).first {
            observed.volumes[$0].map { $0.isLost || $0.isTerminating } ?? false
        }
        if let lost {
            let obstacle = gate.unavailability ?? gate.lag ?? "some groups have no other replica"
            return "the volume of \(names.pod(lost)) has not been replaced yet: \(obstacle)"
        }
        let count = observed.health?.underReplicated ?? 0
        return gate.outage ?? (count > 0 ? "\(count) groups are under-replicated" : nil)
    }
}
