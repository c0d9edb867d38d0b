import MartletAdminClient
import MartletModel
import MartletResources

/// Observes a cluster, asks `ClusterPlanner` for the next step, and takes it.
struct ClusterReconciler: Reconciler {
    /// Health has no watch, so it is polled: often while something is in progress.
    private static let busyInterval = Duration.seconds(1)
    private static let idleInterval = Duration.seconds(10)

    let environment: Environment

    private var client: KubernetesClient { environment.client }

    /// It reads everything from the API server.
    func requireCaches(for cluster: Cluster) {}

    func reconcile(_ draft: inout Draft<ClusterSpec>) async throws -> WorkResult {
        let cluster = draft.object
        let snapshot = try await ClusterSnapshot(of: cluster, environment)
        do {
            return try await advance(&draft, snapshot)
        } catch {
            draft.object.status.reportAvailability(
                snapshot.observation,
                of: cluster.metadata,
                now: environment.now
            )
            if (error as? Outcome)?.reason == .invalidSpec { try await repair(cluster, snapshot) }
            throw error
        }
    }

    /// Replaces a lost volume while the spec is invalid, and leaves the StatefulSet as it is.
    private func repair(_ cluster: Cluster, _ snapshot: ClusterSnapshot) async throws {
        let names = environment.names(of: cluster)
        guard snapshot.set?.isOwned(by: cluster) == true,
            let action = ClusterPlanner.repair(cluster, snapshot.observation, names: names)
        else { return }
        try await take(action, on: cluster, snapshot)
        await environment.announce(action.outcome(names), about: cluster)
    }

    private func advance(
        _ draft: inout Draft<ClusterSpec>,
        _ snapshot: ClusterSnapshot
    ) async throws -> WorkResult {
        let cluster = draft.object
        let spec = try cluster.decodedSpec.get()
        let names = environment.names(of: cluster)
        let plan = try ClusterPlanner.plan(
            cluster,
            snapshot.observation,
            names: names,
            now: environment.now
        )
        guard spec.paused != true else {
            draft.object.status = plan.status
            return .repeatAfter(Self.idleInterval)
        }
        let manifests = ClusterManifests(names).all(for: plan)
        try await requireOwnership(of: manifests, by: cluster, snapshot)
        let template = try PodTemplate(spec, names, snapshot.observation.authorities)
        try await validate(template, plan, snapshot, of: cluster)
        try await ClusterSecrets(names, environment).ensure(snapshot)
        draft.object.status = plan.status
        let (old, new) = (cluster.status, plan.status)
        if (old.rollout, old.failedRollout, old.removal) != (
            new.rollout, new.failedRollout, new.removal
        ) {
            try await draft.save()
        }
        for manifest in manifests { try await client.apply(manifest.owned(by: cluster)) }
        if let action = plan.action {
            try await take(action, on: cluster, snapshot)
            try await draft.save()
            await environment.announce(action.outcome(names), about: cluster)
        }
        let isBusy = new.conditions["Progressing"]?.isTrue == true || plan.workload.stable == nil
        return .repeatAfter(isBusy ? Self.busyInterval : Self.idleInterval)
    }

    /// Volumes and Secrets have no owner, so they stay; `Delete` hands them to the garbage collector.
    func finalize(_ cluster: Cluster) async throws {
        guard cluster.spec?.deletionPolicy == .delete else { return }
        let names = environment.names(of: cluster)
        let owner: JSONValue = ["ownerReferences": [cluster.ownerReference]]
        let claims = try await client.list(
            PersistentVolumeClaim.self,
            in: cluster.key.namespace,
            selector: names.selector
        )
        var secrets: [Secret] = []
        for key in names.secrets {
            guard let secret = try await client.get(Secret.self, key),
                names.isManaged(secret.metadata)
            else { continue }
            secrets.append(secret)
        }
        let plan = cluster.deletionPlan(
            claims: claims.items.map(\.key.name),
            secrets: secrets.map(\.key.name),
            backups: try await client.list(Backup.self, in: cluster.key.namespace).items
        )
        try await environment.discard(plan, for: cluster) { _ in
            for claim in claims.items { try await client.patch(claim, metadata: owner) }
            for secret in secrets { try await client.patch(secret, metadata: owner) }
        }
    }

    /// Never takes over an object of a Helm release or of another Cluster, even one that is being deleted.
    private func requireOwnership(
        of manifests: [ObjectManifest],
        by cluster: Cluster,
        _ snapshot: ClusterSnapshot
    ) async throws {
        guard snapshot.set?.isOwned(by: cluster) != true else { return }
        for manifest in manifests {
            guard let found = try await client.metadata(of: manifest.type, manifest.key) else {
                continue
            }
            guard environment.names(of: cluster).isManaged(found),
                (found.ownerReferences ?? []).allSatisfy({ $0.uid == cluster.metadata.uid })
            else {
                throw Outcome(
                    .nameConflict,
                    "the \(manifest.type.kind) \(manifest.key.name) belongs to something else"
                )
            }
        }
    }

    /// Has the API server check a new Pod template before anything is changed.
    private func validate(
        _ template: PodTemplate,
        _ plan: ClusterPlan,
        _ snapshot: ClusterSnapshot,
        of cluster: Cluster
    ) async throws {
        guard snapshot.observation.workload?.template.revision != template.revision,
            plan.status.failedRollout == nil
        else { return }
        var workload = plan.workload
        workload.template = template
        let set = ClusterManifests(environment.names(of: cluster)).statefulSet(workload)
        do {
            try await client.apply(set.owned(by: cluster), isDryRun: true)
        } catch {
            guard let error = error as? KubernetesError, error.isInvalid else { throw error }
            throw Outcome(.invalidSpec, "\(error)")
        }
    }

    private func take(
        _ action: ClusterPlan.Action,
        on cluster: Cluster,
        _ snapshot: ClusterSnapshot
    ) async throws {
        func asAdmin(_ body: (AdminClient) async throws -> Void) async throws {
            try await environment.withAdmin(of: cluster, nodes: snapshot.contacts) { admin, _ in
                try await body(admin)
            }
        }
        if let member = action.discardedMember(snapshot.observation) {
            try await asAdmin {
                try await $0.plan(deleting: .node(member))?.requireSafeRemoval(of: member)
            }
        }
        switch action {
        case .deletePod(let ordinal):
            if let pod = snapshot.pods[ordinal] { try await client.delete(pod) }
        case .deleteVolume(let ordinal):
            if let claim = snapshot.claims[ordinal] { try await client.delete(claim) }
        case .expandVolume(let ordinal, let size):
            guard let claim = snapshot.claims[ordinal] else { return }
            try await client.patch(
                claim,
                spec: ["resources": ["requests": ["storage": .string(size)]]]
            )
        case .removeMember(let id): try await asAdmin { try await $0.removeNode(id) }
        case .cancelRemoval(let id): try await asAdmin { try await $0.cancelRemoval(ofNode: id) }
        case .finalizeUpgrade: try await asAdmin { try await $0.finalizeUpgrade() }
        }
    }
}

extension ClusterPlan.Action {
    fileprivate func outcome(_ names: ClusterNames) -> Outcome {
        let message =
            switch self {
            case .deletePod(let ordinal): "deleted the Pod \(names.pod(ordinal))"
            case .deleteVolume(let ordinal): "deleted the volume claim of \(names.pod(ordinal))"
            case .expandVolume(let ordinal, let size): "requested \(size) for \(names.pod(ordinal))"
            case .removeMember(let id): "started the removal of member \(id)"
            case .cancelRemoval(let id): "cancelled the removal of member \(id)"
            case .finalizeUpgrade: "finalized the upgrade"
            }
        return Outcome(.actionTaken, message)
    }
}
