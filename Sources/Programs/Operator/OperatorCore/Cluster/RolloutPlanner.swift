internal import FoundationEssentials

/// Moves the nodes to a new Pod template one at a time, or back to the stable one if that fails.
struct RolloutPlanner {
    /// A node that has restarted this often with the new template has failed.
    static let restartsMax = 2

    /// How long the cluster must be healthy after a node other than the canary; health lags a restart.
    static let settleSeconds = 5

    private(set) var plan: ClusterPlan
    private let desired: PodTemplate
    private let options: ClusterSpec.Upgrade
    private let gate: HealthGate
    private let now: Date

    init(
        _ plan: ClusterPlan,
        towards desired: PodTemplate,
        _ options: ClusterSpec.Upgrade,
        _ gate: HealthGate,
        now: Date
    ) {
        self.plan = plan
        self.desired = desired
        self.options = options
        self.gate = gate
        self.now = now
    }

    /// Whether new Pods would start with a template that has not proven itself.
    var hasBegun: Bool { plan.workload.template != plan.workload.stable }

    private var pods: [Int: PodState] { gate.observed.pods }

    /// Returns nil if all nodes run the template that they should.
    mutating func nextStep() -> Outcome? {
        if plan.status.failedRollout?.revision != desired.revision {
            plan.status.failedRollout = nil
        }
        if plan.status.rollout?.revision != desired.revision { plan.status.rollout = nil }
        guard let stable = plan.workload.stable else {
            // A cluster that has never been healthy has nothing to go back to.
            if let step = restore(desired, .upgrading) { return step }
            if gate.outage == nil { plan.workload.stable = desired }
            return nil
        }
        if plan.status.failedRollout == nil, desired.revision != stable.revision {
            guard let failure else { return advance() }
            plan.status.failedRollout = ClusterSpec.FailedRollout(
                revision: desired.revision,
                message:
                    "revision \(desired.revision) with image \(desired.image) failed: \(failure)"
            )
        }
        plan.status.rollout = nil
        return restore(stable, .rollingBack)
    }

    /// The Pods that have another template and are not stopping already, highest ordinal first.
    private func outdated(_ target: PodTemplate) -> [Int] {
        (0..<gate.count).reversed().filter { ordinal in
            pods[ordinal].map { $0.revision != target.revision && !$0.isTerminating } ?? false
        }
    }

    /// Whether the node is down in a way that waiting will not fix, so that restarting it costs nothing.
    private func isStuck(_ ordinal: Int) -> Bool {
        guard let pod = pods[ordinal], !pod.isReady else { return false }
        return pod.problem != nil || pod.revision != plan.workload.stable?.revision
    }

    private func soakSeconds(_ rollout: ClusterSpec.Rollout) -> Double {
        Double(
            rollout.canary ? options.canarySeconds : min(options.canarySeconds, Self.settleSeconds)
        )
    }

    /// The node that has been restarted and is being checked.
    private var trial: ClusterSpec.Rollout? {
        plan.status.rollout.flatMap { outdated(desired).contains($0.node) ? nil : $0 }
    }

    private var failure: String? {
        let crashed = (0..<gate.count).first { ordinal in
            pods[ordinal].map { $0.revision == desired.revision && $0.restarts >= Self.restartsMax }
                ?? false
        }
        if let crashed { return "\(gate.names.pod(crashed)) keeps crashing" }
        guard let trial, let problem = gate.lag,
            now >= trial.startedAt + Double(options.timeoutSeconds) + soakSeconds(trial)
        else { return nil }
        return "the cluster was not healthy within \(options.timeoutSeconds) s of restarting "
            + "\(gate.names.pod(trial.node)): \(problem)"
    }

    private mutating func advance() -> Outcome? {
        let remaining = outdated(desired)
        let stuck = remaining.first(where: isStuck)
        let previous = plan.status.rollout
        if var trial {
            // The first node may need the others for a quorum.
            if trial.repair, let stuck { return restart(stuck, with: desired, .upgrading) }
            trial.healthySince = gate.lag == nil ? trial.healthySince ?? now : nil
            plan.status.rollout = trial
            guard let since = trial.healthySince, now >= since + soakSeconds(trial) else {
                let subject = (trial.canary ? "the canary " : "") + gate.names.pod(trial.node)
                let state = gate.lag ?? "it must stay healthy for \(Int(soakSeconds(trial))) s"
                return Outcome(.upgrading, "checking \(subject): \(state)")
            }
            if remaining.isEmpty {
                // The status keeps the passed check until this has been written.
                plan.workload.stable = desired
                return Outcome(.upgrading, "all nodes run revision \(desired.revision)")
            }
        }
        let next = stuck ?? remaining.first ?? gate.count - 1
        if stuck == nil, !remaining.isEmpty, let problem = gate.lag ?? gate.risk(ofStopping: next) {
            return Outcome(
                .upgradeBlocked,
                "waiting to restart \(gate.names.pod(next)): \(problem)"
            )
        }
        plan.status.rollout = ClusterSpec.Rollout(
            revision: desired.revision,
            node: next,
            canary: trial == nil && previous?.canary != false,
            repair: stuck != nil,
            startedAt: now
        )
        // Without an outdated Pod, Kubernetes has restarted them all, and they only need the check.
        guard !remaining.isEmpty else {
            plan.workload.template = desired
            return Outcome(.upgrading, "checking \(gate.names.pod(next))")
        }
        return restart(next, with: desired, .upgrading)
    }

    /// Returns the nodes to a template without a canary, and without requiring health from those that lack it.
    private mutating func restore(_ target: PodTemplate, _ reason: Reason) -> Outcome? {
        let wasChanged = plan.workload.template.revision != target.revision
        plan.workload.template = target
        let remaining = outdated(target)
        if let broken = remaining.first(where: { pods[$0]?.isReady == false }) {
            return restart(broken, with: target, reason)
        }
        let unready = (0..<gate.count).compactMap(gate.podProblem).first
        guard let next = remaining.first(where: gate.isLagging) ?? remaining.first else {
            let isStopping = (0..<gate.count).contains {
                pods[$0].map { $0.revision != target.revision } ?? false
            }
            guard isStopping || wasChanged else { return nil }
            return Outcome(reason, "waiting for Pods to return to revision \(target.revision)")
        }
        if let problem = unready ?? gate.risk(ofStopping: next) {
            return Outcome(reason, "waiting to restart \(gate.names.pod(next)): \(problem)")
        }
        return restart(next, with: target, reason)
    }

    /// Deletes the Pod only once the StatefulSet controller would recreate it with the template.
    private mutating func restart(
        _ ordinal: Int,
        with template: PodTemplate,
        _ reason: Reason
    ) -> Outcome {
        plan.workload.template = template
        let observed = gate.observed
        if observed.workload?.template.revision == template.revision, observed.isWorkloadObserved {
            plan.action = .deletePod(ordinal)
        }
        return Outcome(
            reason,
            "restarting \(gate.names.pod(ordinal)) with revision \(template.revision), image \(template.image)"
        )
    }
}
