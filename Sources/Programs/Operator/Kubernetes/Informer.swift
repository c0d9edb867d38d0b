public import Logging
internal import MartletModel
internal import MartletResilience
internal import Synchronization

/// The objects of one collection, and the resource version from which its watch continues.
struct WatchCache<Object: KubernetesObject> {
    /// An object before and after a change; nil means that it does not exist.
    typealias Change = (old: Object?, new: Object?)

    private(set) var objects: [ObjectKey: Object] = [:]

    /// Nil until the first list.
    private(set) var version: String?

    /// Whether the API server has denied a list.
    var wasDenied = false

    /// Replaces the contents with a new list, and returns the changes that no watch has delivered.
    mutating func replace(with items: [Object], version: String) -> [Change] {
        var old = objects
        objects = Dictionary(items.map { ($0.key, $0) }) { _, last in last }
        self.version = version
        let changed: [Change] = items.map { (old.removeValue(forKey: $0.key), $0) }
        return changed.filter { $0.old?.metadata != $0.new?.metadata }
            + old.values.map { ($0, nil) }
    }

    mutating func apply(_ event: WatchEvent<Object>) -> Change? {
        switch event {
        case .changed(let object):
            version = object.metadata.resourceVersion
            return (objects.updateValue(object, forKey: object.key), object)
        case .deleted(let object):
            version = object.metadata.resourceVersion
            return (objects.removeValue(forKey: object.key) ?? object, nil)
        case .bookmark(let bookmark):
            version = bookmark
            return nil
        }
    }
}

/// Keeps a copy of all objects of a kind by listing and watching them.
public final class Informer<Object: KubernetesObject>: Sendable {
    public typealias Handler = @Sendable (_ old: Object?, _ new: Object?) async -> Void

    private let client: KubernetesClient
    private let selector: String?
    private let logger: Logger

    /// The key nil stands for all namespaces.
    private let caches: Mutex<[String?: WatchCache<Object>]>

    /// An empty list of namespaces selects all.
    public init(
        _ client: KubernetesClient,
        namespaces: [String],
        selector: String? = nil,
        logger: Logger
    ) {
        self.client = client
        self.selector = selector
        self.logger = logger
        let scopes: [String?] = namespaces.isEmpty ? [nil] : namespaces
        caches = Mutex(Dictionary(scopes.map { ($0, WatchCache()) }) { first, _ in first })
    }

    /// Whether every namespace has been listed once, except for the ``missingNamespaces`` that were denied.
    ///
    /// Deleting a namespace deletes the permissions in it, which must not stop the work in the others.
    public var isSynced: Bool {
        caches.withLock { $0.allSatisfy { $1.version != nil || $0 != nil && $1.wasDenied } }
    }

    /// The named namespaces that have not been listed yet, so that the copy lacks their objects.
    public var missingNamespaces: Set<String> {
        caches.withLock { Set($0.compactMap { $1.version == nil ? $0 : nil }) }
    }

    public var objects: [Object] { caches.withLock { $0.values.flatMap(\.objects.values) } }

    public subscript(key: ObjectKey) -> Object? {
        caches.withLock { ($0[nil] ?? $0[key.namespace])?.objects[key] }
    }

    /// Reports each change, after the copy has it, until the task is cancelled.
    public func run(_ handler: @escaping Handler) async {
        await withDiscardingTaskGroup { group in
            for namespace in caches.withLock({ Array($0.keys) }) {
                group.addTask { await self.follow(namespace, handler) }
            }
        }
    }

    private func follow(_ namespace: String?, _ handler: Handler) async {
        var (mustList, failures) = (true, 0)
        var lastWarning: String?
        while !Task.isCancelled {
            do {
                if mustList { try await list(namespace, handler) }
                mustList = false
                let version = caches.withLock { $0[namespace]?.version } ?? ""
                try await client.watch(in: namespace, selector: selector, after: version) {
                    (event: WatchEvent<Object>) in
                    (failures, lastWarning) = (0, nil)
                    guard let change = caches.withLock({ $0[namespace]?.apply(event) }) else {
                        return
                    }
                    await handler(change.old, change.new)
                }
                (failures, lastWarning) = (0, nil)
            } catch {
                if Task.isCancelled { return }
                let isExpired = (error as? KubernetesError)?.isExpired == true
                // The same event would fail to decode again.
                mustList = mustList || isExpired || error is DecodingError || error is JSONError
                failures = isExpired && failures > 1 ? 1 : failures + 1
                if (error as? KubernetesError)?.isForbidden == true {
                    caches.withLock { $0[namespace]?.wasDenied = true }
                }
                let cause = "\(error)"
                logger.log(
                    level: isExpired ? .info : cause == lastWarning ? .debug : .warning,
                    isExpired ? "the watch expired; listing again" : "the watch failed",
                    metadata: [
                        "kind": "\(Object.type.kind)", "namespace": "\(namespace ?? "all")",
                        "error": "\(cause)",
                    ]
                )
                lastWarning = cause
            }
            try? await Task.sleep(for: Backoff.delay(afterFailures: failures, max: .seconds(10)))
        }
    }

    private func list(_ namespace: String?, _ handler: Handler) async throws {
        let (items, version) = try await client.listForWatch(
            Object.self,
            in: namespace,
            selector: selector
        )
        let changes = caches.withLock { $0[namespace]?.replace(with: items, version: version) }
        for change in changes ?? [] { await handler(change.old, change.new) }
    }
}
