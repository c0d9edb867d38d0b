internal import MartletController
internal import MartletEnvironment
public import MartletGroups
internal import MartletModel
public import MartletNodeRuntime
public import MartletOperations
internal import MartletResilience

/// The schema registry of every tenant, as one node serves it (docs/design/schemas.md).
///
/// No node is the registry's leader. A request reads a linearizable snapshot, plans its change as a pure
/// function of that, and commits it with a transaction that fails if anything has changed since.
public final class SchemaRegistry: APIRoutes {
    private let views: ViewCache<RegistryView>
    private let parsed: ParsedSchemaCache
    private let parsing: ParsingBudget
    private let turns = WriteTurns()

    /// `parsedBytesMax` bounds the cached schemas, and `parsingBytesMax` those that requests work on.
    public init(
        _ keyspaces: SystemKeyspaces,
        parsedBytesMax: Int,
        parsingBytesMax: Int = 1 << 30,
        parsingPool: MemoryPool? = nil
    ) {
        parsing = ParsingBudget(limitBytes: parsingBytesMax, in: parsingPool)
        parsed = ParsedSchemaCache(bytesMax: parsedBytesMax)
        views = keyspaces.cache(of: RegistryView.self, in: .schemas)
    }

    public var memoryGauge: MemoryGauge { parsing.memory.gauge(of: .schemaParsing) }

    /// Evicts parsed schemas beyond `byteCount`, and returns the bytes that remain.
    public func trimCache(to byteCount: Int) -> Int { parsed.trim(to: byteCount) }

    public func add(to table: inout RouteTable) {
        table.metered(as: .feature) { table in
            SubjectRoutes(registry: self).add(to: &table)
            SchemaRoutes(registry: self).add(to: &table)
            SettingsRoutes(registry: self).add(to: &table)
            ConsoleRoutes(registry: self).add(to: &table)
        }
    }

    /// The caller's registry with every change that completed before the call.
    func snapshot(for caller: Caller) async throws -> RegistrySnapshot {
        let view = try await views.current(for: caller).view
        return RegistrySnapshot(
            view: view,
            tenant: caller.identity.tenant,
            cache: parsed,
            parsing: parsing,
            deadline: .now + RegistryLimits.requestDuration
        )
    }

    /// A tenant's registry for the node's own use, or nil if there is no such tenant.
    ///
    /// Unless it `isCurrent`, it may lack the latest changes, and then costs no round trip.
    func snapshot(ofTenant name: String, isCurrent: Bool) async throws -> RegistrySnapshot? {
        guard let image = await views.keyspace.node.servingMetadata() else {
            throw APIError(.unavailable, "the node has not caught up with the cluster")
        }
        guard let tenant = image.tenancy[name: name]?.id else { return nil }
        let snapshot =
            try await isCurrent
            ? views.current(as: .maintenance(in: tenant), from: "") : views.cached(of: tenant)
        return RegistrySnapshot(
            view: snapshot.view,
            tenant: tenant,
            cache: parsed,
            parsing: parsing
        )
    }

    /// Runs `body`, which may parse and compare schemas, on the threads of the caller's tenant.
    func withSnapshot<Value>(
        for caller: Caller,
        _ body: (RegistrySnapshot) async throws -> Value
    ) async throws -> Value {
        let snapshot = try await snapshot(for: caller)
        return try await caller.compute { try await body(snapshot) }
    }

    /// Plans a change and commits it, and plans it again whenever another change came first.
    func change<Value>(
        for caller: Caller,
        _ plan: (RegistrySnapshot) async throws -> Plan<Value>
    ) async throws -> Value {
        // Most registrations find their schema, and need not wait for a turn.
        var (planned, lineage) = try await prepare(for: caller, plan)
        guard planned.change != nil else { return planned.value }
        let deadline = Runtime.now + RegistryLimits.requestDuration
        let busy = RegistryError(.timeout, "The registry is busy with other changes: retry")
        return try await turns.withTurn(of: caller.identity.tenant) {
            guard Runtime.now < deadline else { throw busy }
            return try await Retry.run(for: deadline - .now, after: busy) {
                guard let change = planned.change,
                    try await !commit(change, in: lineage, for: caller)
                else { return planned.value }
                (planned, lineage) = try await prepare(for: caller, plan)
                throw busy
            }
        }
    }

    private func prepare<Value>(
        for caller: Caller,
        _ plan: (RegistrySnapshot) async throws -> Plan<Value>
    ) async throws -> (Plan<Value>, Lineage?) {
        let (current, tenant) = (try await views.current(for: caller), caller.identity.tenant)
        let lineage = try await views.keyspace.lineage(of: current, in: tenant)
        let snapshot = RegistrySnapshot(
            view: current.view,
            tenant: tenant,
            cache: parsed,
            parsing: parsing,
            lineage: lineage,
            deadline: .now + RegistryLimits.requestDuration
        )
        let planned = try await caller.compute { try await plan(snapshot) }
        return (planned, lineage)
    }

    /// Returns false, and writes nothing, if the registry has changed since the plan was made.
    private func commit(
        _ change: RegistryChange,
        in lineage: Lineage?,
        for caller: Caller
    ) async throws -> Bool {
        // A registration is admitted as a read.
        try caller.requireAuditRoom()
        do {
            let isCommitted = try await views.keyspace.commit(
                lineage?.recorded(in: change.transaction) ?? change.transaction,
                isDeletion: change.isDeletion,
                for: caller
            )
            if isCommitted { caller.audit(change.action, change.resource, .succeeded) }
            return isCommitted
        } catch {
            caller.audit(change.action, change.resource, .failed)
            throw error
        }
    }
}
