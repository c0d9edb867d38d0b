import Logging

/// Keeps the operator's RoleBinding in a deleted namespace until the resources there are finalized.
///
/// Kubernetes deletes a namespace's objects in any order, and a binding with a finalizer still authorizes.
/// One that is deleted by itself is released at once, so that the operator's access can be revoked.
struct BindingKeeper: Sendable {
    private let name: String
    private let informer: Informer<RoleBinding>
    private let queue = WorkQueue<String>()
    private let environment: Environment

    init(name: String, namespaces: [String], _ environment: Environment) {
        self.name = name
        self.environment = environment
        informer = Informer(environment.client, namespaces: namespaces, logger: environment.logger)
    }

    func watch() async {
        await informer.run { _, new in
            if let new, new.key.name == name { await check(new.key.namespace) }
        }
    }

    func check(_ namespace: String) async { await queue.add([namespace]) }

    func run(mayHaveResources: @escaping @Sendable (_ namespace: String) -> Bool) async {
        await queue.run(workers: 4) { namespace in
            guard let binding = informer[ObjectKey(namespace, name)] else { return .done }
            do {
                var isNeeded = mayHaveResources(namespace)
                if isNeeded, binding.isDeleting {
                    isNeeded = try await environment.client.isDeleting(namespace: namespace)
                }
                // Kubernetes rejects a new finalizer on an object that is being deleted.
                if !isNeeded || !binding.isDeleting {
                    try await environment.client.setFinalizer(
                        Marks.finalizer,
                        isPresent: isNeeded,
                        on: binding
                    )
                }
                return isNeeded ? .repeatAfter(environment.resync) : .done
            } catch {
                environment.logger.log(
                    level: (error as? KubernetesError)?.isConflict == true ? .debug : .warning,
                    "cannot reconcile; trying again",
                    metadata: ["object": "RoleBinding \(binding.key)", "error": "\(error)"]
                )
                return .failed
            }
        }
    }
}
