import MartletResources

/// Owns the controllers, and queues the objects that a change of another object affects.
struct Manager: Sendable {
    private let clusters: Controller<ClusterReconciler>
    private let tenants: Controller<TenantReconciler>
    private let keyspaces: Controller<TenantScopedReconciler<DeclaredSpec<KeyspaceResource>>>
    private let topics: Controller<TenantScopedReconciler<DeclaredSpec<TopicResource>>>
    private let users: Controller<TenantScopedReconciler<UserSpec>>
    private let backups: Controller<BackupReconciler>
    private let pods: Informer<Pod>
    private let claims: Informer<PersistentVolumeClaim>
    private let sets: Informer<StatefulSet>
    private let bindings: BindingKeeper?
    private let metrics: OperatorMetrics

    init(_ environment: Environment, namespaces: [String], roleBinding: String?) {
        let bindings = roleBinding.map {
            BindingKeeper(name: $0, namespaces: namespaces, environment)
        }
        self.bindings = bindings
        func informer<Object>(selector: String? = nil) -> Informer<Object> {
            Informer(
                environment.client,
                namespaces: namespaces,
                selector: selector,
                logger: environment.logger
            )
        }
        let directory = Directory(clusters: informer(), tenants: informer())
        func scoped<Spec: ManagedSpec>() -> Controller<TenantScopedReconciler<Spec>> {
            let peers: Informer<CustomResource<Spec>> = informer()
            let reconciler = TenantScopedReconciler(
                environment: environment,
                directory: directory,
                peers: peers
            )
            return Controller(reconciler, peers, bindings, environment)
        }
        clusters = Controller(
            ClusterReconciler(environment: environment),
            directory.clusters,
            bindings,
            environment
        )
        tenants = Controller(
            TenantReconciler(environment: environment, directory: directory),
            directory.tenants,
            bindings,
            environment
        )
        backups = Controller(
            BackupReconciler(environment: environment, directory: directory),
            informer(),
            bindings,
            environment
        )
        keyspaces = scoped()
        topics = scoped()
        users = scoped()
        pods = informer(selector: Marks.cluster)
        claims = informer(selector: Marks.cluster)
        sets = informer(selector: Marks.cluster)
        metrics = environment.metrics
    }

    var isSynced: Bool {
        [
            clusters.informer.isSynced, tenants.informer.isSynced, keyspaces.informer.isSynced,
            topics.informer.isSynced, users.informer.isSynced, backups.informer.isSynced,
            pods.isSynced, claims.isSynced, sets.isSynced,
        ].allSatisfy(\.self)
    }

    /// Fills the caches and queues; a standby does this too, so that it can take over at once.
    func watch() async {
        await withDiscardingTaskGroup { group in
            group.addTask { await clusters.watch { await clusterChanged(from: $0, to: $1) } }
            group.addTask { await tenants.watch { await tenantChanged(from: $0, to: $1) } }
            group.addTask { await watchClaimants(keyspaces) }
            group.addTask { await watchClaimants(topics) }
            group.addTask { await watchClaimants(users) }
            group.addTask { await backups.watch() }
            group.addTask { await watchOwned(pods) }
            group.addTask { await watchOwned(claims) }
            group.addTask { await watchOwned(sets) }
            group.addTask { await bindings?.watch() }
        }
    }

    /// Only the leader calls this.
    func reconcile() async {
        metrics.becomeLeader()
        await withDiscardingTaskGroup { group in
            group.addTask { await clusters.run() }
            group.addTask { await tenants.run() }
            group.addTask { await keyspaces.run() }
            group.addTask { await topics.run() }
            group.addTask { await users.run() }
            group.addTask { await backups.run() }
            group.addTask { await bindings?.run { mayHaveResources(in: $0) } }
        }
    }

    private func mayHaveResources(in namespace: String) -> Bool {
        func mayHave<Object>(_ informer: Informer<Object>) -> Bool {
            informer.missingNamespaces.contains(namespace)
                || informer.objects.contains { $0.key.namespace == namespace }
        }
        return mayHave(clusters.informer) || mayHave(tenants.informer)
            || mayHave(keyspaces.informer)
            || mayHave(topics.informer) || mayHave(users.informer) || mayHave(backups.informer)
    }

    private func watchOwned<Object>(_ informer: Informer<Object>) async {
        await informer.run { old, new in
            guard let object = new ?? old, let name = object.metadata.labels?[Marks.cluster] else {
                return
            }
            await clusters.queue.add([ObjectKey(object.metadata.namespace, name)])
        }
    }

    /// When a resource is applied or deleted, the others that ask for its name may lose or gain it.
    private func watchClaimants<Spec>(_ controller: Controller<TenantScopedReconciler<Spec>>) async
    {
        await controller.watch { old, new in
            guard let old, new == nil || old.status.tenant != new?.status.tenant else { return }
            await controller.requeue { $0.localName == old.localName && $0.key != old.key }
        }
    }

    private func clusterChanged(from old: Cluster?, to new: Cluster?) async {
        func state(_ cluster: Cluster?) -> [Bool?] {
            [cluster?.isDeleting, cluster.map { $0.status.readyReplicas ?? 0 > 0 }]
        }
        guard let key = (new ?? old)?.key, state(old) != state(new) else { return }
        await tenants.requeue { $0.clusterKey == key }
        await backups.requeue { $0.clusterKey == key }
        await requeueResources(of: key, in: nil)
    }

    private func tenantChanged(from old: Tenant?, to new: Tenant?) async {
        guard
            old?.metadata.generation != new?.metadata.generation
                || old?.status.tenant != new?.status.tenant, let key = (new ?? old)?.clusterKey
        else { return }
        await requeueResources(
            of: key,
            in: Set([old, new].flatMap { $0?.spec?.namespaces ?? [] })
        )
    }

    private func requeueResources(of cluster: ObjectKey, in namespaces: Set<String>?) async {
        func isAffected<Spec: TenantScopedSpec>(_ object: CustomResource<Spec>) -> Bool {
            object.clusterKey == cluster && namespaces?.contains(object.key.namespace) != false
        }
        await keyspaces.requeue(where: isAffected)
        await topics.requeue(where: isAffected)
        await users.requeue(where: isAffected)
    }
}

/// The cached Clusters and Tenants.
struct Directory: Sendable {
    let clusters: Informer<Cluster>
    let tenants: Informer<Tenant>

    var bindings: TenantBindings { TenantBindings(tenants.objects) }

    /// Throws unless the caches can tell whether the object's Cluster and its Tenants exist.
    func requireListed<Spec: ClusterScopedSpec>(
        clusterOf object: CustomResource<Spec>
    ) throws(Outcome) {
        guard let namespace = object.clusterKey?.namespace else { return }
        try clusters.requireListed([namespace])
        try tenants.requireListed([namespace])
    }

    /// Throws if the Cluster does not exist, or is being deleted.
    func cluster<Spec: ClusterScopedSpec>(
        of object: CustomResource<Spec>
    ) throws(Outcome) -> Cluster {
        let name = try object.decodedSpec.get().clusterRef.name
        guard let key = object.clusterKey, let cluster = clusters[key], !cluster.isDeleting else {
            let namespace = object.clusterKey?.namespace ?? ""
            throw Outcome(.clusterNotFound, "there is no Cluster \(name) in namespace \(namespace)")
        }
        return cluster
    }
}

extension Informer {
    func requireListed(_ namespaces: [String]) throws(Outcome) {
        guard let missing = missingNamespaces.intersection(namespaces).min() else { return }
        throw Outcome(
            .retrying,
            "the operator may not list \(Object.type.kind)s in namespace \(missing): "
                + "restore its RoleBinding there, or take the namespace off its watchNamespaces"
        )
    }
}
