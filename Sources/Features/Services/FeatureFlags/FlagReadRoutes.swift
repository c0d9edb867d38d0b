internal import HTTPTypes
internal import Hummingbird
internal import MartletController
internal import MartletOperations
internal import MartletServiceModel

/// The routes under `/api/v1` that read flag sets.
struct FlagReadRoutes: Sendable {
    let store: FlagStore
    let metrics: FlagMetrics

    func add(to table: inout RouteTable) {
        table.add(.get, "flag-sets", query: PageRequest.parameters) { try await list($0, $1) }
        table.lookups { table in
            table.add(.get, "flag-sets/{name}", query: ["version"], for: .applications) {
                try await read($0, $1) { $0.json.json() }
            }
            table.add(.get, "flag-sets/{name}/definition", query: ["version"], for: .applications) {
                try await read($0, $1) { Array(($0.definition.json + "\n").utf8) }
            }
        }
        table.add(.get, "flag-sets/{name}/history") { request, caller in
            let name = try caller.flagSet(request.path(), toBeUsedFor: .read)
            let view = try await store.view(for: caller)
            guard view.sets[name] != nil else { throw FlagStore.missing(name) }
            let versions = view.versions(of: name).compactMap { $0.value.version }
            return .value(["items": .array(versions.map { .object($0.fields) })])
        }
        table.add(.get, "flag-sets/{name}/changes", query: ["wait_ms"], for: .applications) {
            try await changes($0, $1)
        }
        table.add(.post, "flag-sets/{name}/evaluate") { try await evaluate($0, $1) }
    }

    private func list(_ request: APIRequest, _ caller: Caller) async throws -> Response {
        let paging = try PageRequest(request)
        let view = try await store.view(for: caller)
        let permissions = caller.permissions
        let visible = view.sets.values.filter { permissions.allows(.describe, .flagSet($0.name)) }
        let (sets, page) = paging.select(visible, by: { $0.name })
        // A set whose record is invalid is listed as its history ends, so that it can be repaired.
        let versions = sets.compactMap { set in
            (try? set.decoded.get())?.version ?? view.versions(of: set.name).first?.value.version
        }
        var fields: [String: FlagValue] = [
            "items": .array(versions.map { .object($0.fields) }),
            "total": .integer(Int64(page.total ?? 0)),
        ]
        fields["next_cursor"] = page.nextCursor.map(FlagValue.string)
        return .value(.object(fields))
    }

    private func read(
        _ request: APIRequest,
        _ caller: Caller,
        as render: (FlagSet) -> [UInt8]
    ) async throws -> Response {
        let name = try caller.flagSet(request.path(), toBeUsedFor: .read)
        if let number = try request.integer("version", in: 1...APILimits.integerMax) {
            return try await caller.compute {
                let (set, tag) = try await store.version(number, of: name, for: caller)
                return tag.storableResponse(to: request) { render(set) }
            }
        }
        let current = try await store.current(name, for: caller)
        let set = try current.flagSet()
        return try await caller.compute(onBytes: current.update.count) {
            current.tag.storableResponse(to: request) { render(set) }
        }
    }

    /// A missing set is a state like any other, so that clients cannot mistake a proxy's 404 for it.
    private func changes(_ request: APIRequest, _ caller: Caller) async throws -> Response {
        let name = try caller.flagSet(request.path(), toBeUsedFor: .read)
        let wait = try request.wait
        let current = try await metrics.whileSubscribed {
            try await store.next(
                name,
                known: request.headers[.ifNoneMatch],
                wait: wait,
                for: caller
            )
        }
        _ = try await caller.refreshed().flagSet(name, toBeUsedFor: .read)
        guard let current else {
            return EntityTag.absent.response(to: request) { Array("{}".utf8) }
        }
        _ = try current.flagSet()
        return current.tag.response(to: request) { current.update }
    }

    private func evaluate(_ request: APIRequest, _ caller: Caller) async throws -> Response {
        let name = try caller.flagSet(request.path(), toBeUsedFor: .read)
        try request.requireJSON()
        let evaluation: EvaluationRequest
        do {
            evaluation = try await EvaluationRequest(reading: request)
        } catch {
            guard let invalid = error as? EvaluationRequest.Invalid else { throw error }
            throw APIError(.invalidRequest, invalid.message)
        }
        let definition = try await store.current(name, for: caller).flagSet().definition
        return try await caller.compute { .value(evaluation.evaluateAll(in: definition, metrics)) }
    }
}

extension APIRequest {
    func requireJSON() throws(APIError) {
        guard mediaType != "application/json" else { return }
        throw APIError(.unsupportedMediaType, "send JSON with Content-Type: application/json")
    }
}
