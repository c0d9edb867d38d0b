internal import HTTPTypes
internal import Hummingbird
internal import MartletController
internal import MartletOperations
internal import MartletSchemas

/// Confluent's `/schemas` and `/contexts`.
struct SchemaRoutes {
    let registry: SchemaRegistry

    func add(to table: inout RouteTable) {
        table.addConfluent(.get, "contexts") { request, _ in
            let contexts = ["."].filter { $0.hasPrefix(request["contextPrefix"] ?? "") }
            return .confluent(try request.page(of: contexts))
        }
        table.addConfluent(.get, "schemas") { try await list($0, $1) }
        table.addConfluent(.get, "schemas/types") { _, _ in .confluent(SchemaFormat.allCases) }
        table.lookups { table in
            table.addConfluent(.get, "schemas/ids/{id}") {
                try await read($0, $1).encoded(for: $1.caller)
            }
        }
        table.addConfluent(.get, "schemas/ids/{id}/schema") {
            .bytes(try await read($0, $1).schema.utf8, type: Response.confluentType)
        }
        table.addConfluent(.get, "schemas/ids/{id}/versions") { request, access in
            .confluent(try await request.page(of: versions(request, access)))
        }
        table.addConfluent(.get, "schemas/ids/{id}/subjects") { request, access in
            let subjects = Set(try await versions(request, access).map(\.subject))
            return .confluent(try request.page(of: subjects.sorted()))
        }
    }

    private func read(_ request: APIRequest, _ access: SubjectAccess) async throws -> SchemaResponse
    {
        let id = try request.schemaID
        let snapshot = try await registry.snapshot(for: access.caller)
        let namesBytes = snapshot.view.subjectCount(with: id) * RegistryLimits.nameBytes
        _ = try await access.caller.compute(onBytes: namesBytes) {
            try access.schema(id: id, in: snapshot.view)
        }
        var response = try await request.format.response(for: access.caller) {
            try SchemaResponse(id, in: snapshot, format: $0)
        }
        if try request.flag("fetchMaxId") { response.maxId = snapshot.view.registry.lastID }
        return response
    }

    /// The versions that have a schema, in the subjects that the caller may see.
    private func versions(
        _ request: APIRequest,
        _ access: SubjectAccess
    ) async throws -> [SubjectVersion] {
        let (id, deleted) = try (request.schemaID, request.flag("deleted"))
        let view = try await registry.snapshot(for: access.caller).view
        _ = try access.schema(id: id, in: view)
        return view.versions(with: id, includingDeleted: deleted)
            .filter { access.allows(.describe, $0.subject) }
    }

    private func list(_ request: APIRequest, _ access: SubjectAccess) async throws -> Response {
        let (deleted, latestOnly) = try (request.flag("deleted"), request.flag("latestOnly"))
        guard try request.format == .stored, try !request.deletedOnly else {
            throw RegistryError(
                .badRequest,
                "The list of schemas takes neither format nor deletedOnly"
            )
        }
        let prefix = request.subjectPrefix
        let snapshot = try await registry.snapshot(for: access.caller)
        let all = snapshot.view.subjects.keys
            .filter { $0.hasPrefix(prefix) && access.allows(.read, $0) }.sorted()
            .flatMap { subject in
                let versions = snapshot.view[subject].versions(includingDeleted: deleted)
                return versions.suffix(latestOnly ? 1 : versions.count).map { (subject, $0) }
            }
        let page = try request.page(of: all)
        let schemas = try page.map {
            try SchemaResponse($1, of: $0, in: snapshot, format: .stored)
        }
        // Many subjects can share a large schema, which the response would repeat.
        let sizes = page.compactMap { snapshot.view.schemas[$1.id]?.listedBytes }
        guard sizes.reduce(0, +) <= RegistryLimits.listedBytes else {
            throw RegistryError(
                .notPermitted,
                "The schemas have more than \(RegistryLimits.listedBytes) bytes: use offset and limit"
            )
        }
        return .confluent(schemas)
    }
}
