public import MartletResources

extension CustomResource {
    /// Throws unless the object's annotation names every risk of the plan, separated by commas.
    public func requireApproval(of plan: LossPlan) throws(Outcome) {
        var plan = plan
        let named = metadata.annotations?[Marks.allowDataLoss] ?? ""
        plan.accept(named.split(separator: ",").map(String.init))
        let names = Set(plan.risks.map(\.name)).sorted().joined(separator: ",")
        try plan.requireNoRisk(otherwise: "set the annotation \(Marks.allowDataLoss)=\(names)")
    }
}

extension Cluster {
    /// What `deletionPolicy: Delete` discards, given the names of the claims and Secrets that it deletes.
    ///
    /// The nodes are not asked, because a cluster that cannot start must still be deletable.
    public func deletionPlan(claims: [String], secrets: [String], backups: [Backup]) -> LossPlan {
        var plan = LossPlan("delete cluster \(key.name)")
        if !claims.isEmpty {
            plan.effects.append("all data in \(LossPlan.excerpt(of: claims)) is deleted")
        }
        if !secrets.isEmpty {
            plan.effects.append("the Secrets \(LossPlan.excerpt(of: secrets)) are deleted")
        }
        let hasStore = ["backup-store", "object-store"].contains { spec?.settings?[$0] != nil }
        let retained = backups.filter {
            $0.clusterKey == key && $0.status.backup != nil && !$0.isDeleting
                && $0.spec?.deletionPolicy != .delete
        }
        guard !claims.isEmpty, !hasStore, !retained.isEmpty else { return plan }
        plan.add(
            .unknown,
            "backups",
            "the settings name no backup-store, so the volumes may have the only copy of the Backups "
                + LossPlan.excerpt(of: retained.map(\.key.name)),
            fix: "copy them from the volumes, and delete those resources"
        )
        return plan
    }
}

extension LossPlan {
    /// Throws if discarding the member has a risk.
    ///
    /// No annotation accepts it, because one left on the Cluster would also apply to later members.
    public func requireSafeRemoval(of member: String) throws(Outcome) {
        let flags = namesToAccept.map { " --accept \($0)" }.joined()
        try requireNoRisk(
            otherwise: "run in a Pod: martlet-pod cli cluster remove \(member)\(flags)"
        )
    }

    fileprivate func requireNoRisk(otherwise approval: String) throws(Outcome) {
        guard !unaccepted.isEmpty else { return }
        throw Outcome(
            .needsApproval,
            "refusing to \(action): \(refusalCause); \(refusalFix); or \(approval)"
        )
    }
}

extension ClusterPlan.Action {
    /// The member whose data this step discards.
    ///
    /// A claim that is being deleted goes with its Pod, whatever the reason for deleting that Pod.
    public func discardedMember(_ observed: ClusterObservation) -> String? {
        switch self {
        case .removeMember(let id): id
        case .deleteVolume(let ordinal): observed.health?.members[ordinal]?.id
        case .deletePod(let ordinal):
            observed.volumes[ordinal]?.isTerminating == true
                ? observed.health?.members[ordinal]?.id : nil
        case .expandVolume, .cancelRemoval, .finalizeUpgrade: nil
        }
    }
}
