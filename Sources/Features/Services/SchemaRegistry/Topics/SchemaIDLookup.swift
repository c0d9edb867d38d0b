internal import MartletEnvironment
public import MartletNodeRuntime
internal import MartletOperations
internal import MartletSchemas
internal import Synchronization

/// Answers the Kafka front's questions about schema IDs.
///
/// The front is created before the registry, which needs the running node, so the registry is attached later.
public final class SchemaIDLookup: SchemaIDVerifier {
    private struct State {
        /// Nil before `attach` and after `stop`.
        var registry: SchemaRegistry?
        var lookups: [UInt64: Task<Void, Never>] = [:]
        var lastLookup: UInt64 = 0
    }

    private let state = Mutex(State())

    public init() {}

    public func attach(_ registry: SchemaRegistry) { state.withLock { $0.registry = registry } }

    /// Ends the lookups in progress; it must be called before the node's event loops stop.
    public func stop() async {
        let lookups = state.withLock { state in
            state.registry = nil
            return state.lookups.valuesByKey
        }
        for lookup in lookups { lookup.cancel() }
        for lookup in lookups { await lookup.value }
    }

    public func verify(
        _ queries: [SchemaIDQuery],
        topic: String,
        tenant: String,
        completion: @escaping @Sendable (Set<SchemaIDQuery>?) -> Void
    ) {
        let isStarted = state.withLock { state in
            guard let registry = state.registry else { return false }
            state.lastLookup += 1
            state.lookups[state.lastLookup] = Runtime.task { [id = state.lastLookup] in
                completion(try? await Self.registered(queries, topic, tenant, in: registry))
                self.state.withLock { $0.lookups[id] = nil }
            }
            return true
        }
        if !isStarted { completion(nil) }
    }

    /// This node's view can confirm an ID, but only a current one can reject it.
    private static func registered(
        _ queries: [SchemaIDQuery],
        _ topic: String,
        _ tenant: String,
        in registry: SchemaRegistry
    ) async throws -> Set<SchemaIDQuery>? {
        var found: [SchemaIDQuery] = []
        for isCurrent in [false, true] where found.count < queries.count {
            guard let snapshot = try await registry.snapshot(ofTenant: tenant, isCurrent: isCurrent)
            else { return nil }
            found = queries.filter { snapshot.isRegistered($0, for: topic) }
        }
        return Set(found)
    }
}

extension RegistrySnapshot {
    /// Whether the ID is a version, not deleted, of a subject that the strategy gives for the topic.
    func isRegistered(_ query: SchemaIDQuery, for topic: String) -> Bool {
        let subjects =
            switch query.strategy {
            case .topicName: [topic + (query.isKey ? "-key" : "-value")]
            case .recordName: recordNames(of: query.id)
            case .topicRecordName: recordNames(of: query.id).map { "\(topic)-\($0)" }
            }
        return subjects.contains { view.isLive(query.id, in: SubjectName($0)) }
    }

    private func recordNames(of id: Int32) -> [String] { (try? parsed(id))?.names ?? [] }
}
