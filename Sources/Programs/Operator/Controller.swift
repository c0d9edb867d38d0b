import Logging

/// Brings the objects of one kind to their specs; any call may be repeated, or interrupted anywhere.
protocol Reconciler: Sendable {
    associatedtype Spec: ResourceSpec

    /// Throws if the caches lack a namespace that decisions about the object depend on.
    func requireCaches(for object: CustomResource<Spec>) throws(Outcome)

    /// Makes progress and updates the status; an error becomes the reason why the object is not ready.
    func reconcile(_ draft: inout Draft<Spec>) async throws -> WorkResult

    /// Deletes what the deletion policy says; the object stays until this succeeds.
    func finalize(_ object: CustomResource<Spec>) async throws
}

/// An object whose status is being changed.
struct Draft<Spec: ResourceSpec> {
    var object: CustomResource<Spec>
    private var saved: Spec.Status
    private let environment: Environment

    init(_ object: CustomResource<Spec>, _ environment: Environment) {
        self.object = object
        saved = object.status
        self.environment = environment
    }

    mutating func set(_ type: String = "Ready", _ isTrue: Bool, _ outcome: Outcome) {
        object.status.set(type, isTrue, outcome, of: object.metadata, now: environment.now)
    }

    /// Fails with a conflict if the spec has changed, or if a newer leader has written the status.
    mutating func save() async throws {
        guard object.status != saved else { return }
        object.metadata = try await writeStatus()
        let (old, new) = (saved.conditions["Ready"], object.status.conditions["Ready"])
        saved = object.status
        guard let new, new.reason != old?.reason,
            let reason = Reason.allCases.first(where: { $0.text == new.reason })
        else { return }
        await environment.announce(Outcome(reason, new.message), about: object)
    }

    /// Edits of labels and annotations do not invalidate a decision, and frequent ones must not block it.
    private func writeStatus() async throws -> ObjectMeta {
        var (current, retriesLeft) = (object, 5)
        while true {
            do {
                return try await environment.client.setStatus(object.status, of: current)
            } catch {
                guard (error as? KubernetesError)?.isConflict == true, retriesLeft > 0,
                    let latest = try await environment.client.get(
                        CustomResource<Spec>.self,
                        object.key
                    ),
                    latest.metadata.uid == object.metadata.uid,
                    latest.metadata.generation == object.metadata.generation, latest.status == saved
                else { throw error }
                (current, retriesLeft) = (latest, retriesLeft - 1)
            }
        }
    }
}

/// Runs a reconciler for each object that changes, with its finalizer, status and retries.
struct Controller<Handler: Reconciler>: Sendable {
    typealias Object = CustomResource<Handler.Spec>

    /// How many objects of one kind are reconciled at a time.
    private static var workers: Int { 4 }

    let informer: Informer<Object>
    let queue = WorkQueue<ObjectKey>()
    private let reconciler: Handler
    private let bindings: BindingKeeper?
    private let environment: Environment

    init(
        _ reconciler: Handler,
        _ informer: Informer<Object>,
        _ bindings: BindingKeeper?,
        _ environment: Environment
    ) {
        self.reconciler = reconciler
        self.informer = informer
        self.bindings = bindings
        self.environment = environment
    }

    /// Queues each object whose metadata or spec changes, and passes every change on.
    func watch(_ related: @escaping Informer<Object>.Handler = { _, _ in }) async {
        await informer.run { old, new in
            // Reacting to a change of the status would defeat the backoff.
            var before = old?.metadata
            before?.resourceVersion = new?.metadata.resourceVersion
            if let new, before != new.metadata { await queue.add([new.key]) }
            if old == nil || new == nil, let key = (new ?? old)?.key {
                await bindings?.check(key.namespace)
            }
            await related(old, new)
        }
    }

    func requeue(where isAffected: (Object) -> Bool) async {
        await queue.add(informer.objects.filter(isAffected).map(\.key))
    }

    func run() async {
        await queue.run(workers: Self.workers) { key in
            let result = await process(key)
            environment.metrics.count(kind: Handler.Spec.kind, hasFailed: result == .failed)
            return result
        }
    }

    /// Reads the object from the API server, because the cache may lack the last status that was written.
    private func process(_ key: ObjectKey) async -> WorkResult {
        do {
            guard let object = try await environment.client.get(Object.self, key) else {
                return .done
            }
            var draft = Draft(object, environment)
            let result: WorkResult
            do {
                result = try await step(&draft)
            } catch {
                guard !Task.isCancelled, (error as? KubernetesError)?.isConflict != true else {
                    throw error
                }
                let outcome = Outcome(error)
                draft.set("Ready", false, outcome)
                result = outcome.reason == .invalidSpec ? .repeatAfter(environment.resync) : .failed
            }
            try await draft.save()
            return result
        } catch {
            let isRoutine = Task.isCancelled || (error as? KubernetesError)?.isConflict == true
            environment.logger.log(
                level: isRoutine ? .debug : .warning,
                "cannot reconcile; trying again",
                metadata: ["object": "\(Handler.Spec.kind) \(key)", "error": "\(error)"]
            )
            return .failed
        }
    }

    private func step(_ draft: inout Draft<Handler.Spec>) async throws -> WorkResult {
        let (client, object) = (environment.client, draft.object)
        try reconciler.requireCaches(for: object)
        guard object.isDeleting else {
            draft.object.metadata = try await client.setFinalizer(
                Marks.finalizer,
                isPresent: true,
                on: object
            )
            return try await reconciler.reconcile(&draft)
        }
        if object.metadata.finalizers?.contains(Marks.finalizer) == true {
            try await reconciler.finalize(object)
            try await client.setFinalizer(Marks.finalizer, isPresent: false, on: object)
        }
        return .done
    }
}
