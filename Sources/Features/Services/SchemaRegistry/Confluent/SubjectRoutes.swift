internal import HTTPTypes
internal import Hummingbird
internal import MartletController
internal import MartletOperations

/// Confluent's `/subjects` and `/compatibility`.
struct SubjectRoutes {
    private struct Verdict: Encodable {
        enum CodingKeys: String, CodingKey {
            case isCompatible = "is_compatible"
            case messages
        }

        let isCompatible: Bool
        let messages: [String]?
    }

    let registry: SchemaRegistry

    func add(to table: inout RouteTable) {
        let versions = "subjects/{name}/versions"
        let version = versions + "/{version}"
        table.addConfluent(.get, "subjects") { try await listSubjects($0, $1) }
        table.addConfluent(.post, "subjects/{name}") { try await lookUp($0, $1) }
        table.addConfluent(.delete, "subjects/{name}") { request, access in
            let deletion = try deletion(request, access)
            return .confluent(
                try await registry.change(for: access.caller) {
                    try deletion.planSubject(in: $0.view)
                }
            )
        }
        table.addConfluent(.get, "subjects/{name}/metadata") { .confluent(try await find($0, $1)) }
        table.addConfluent(.get, versions) { try await listVersions($0, $1) }
        table.addConfluent(.post, versions) { try await register($0, $1) }
        table.lookups { table in
            table.addConfluent(.get, version) { try await read($0, $1).encoded(for: $1.caller) }
        }
        table.addConfluent(.delete, version) { request, access in
            let (deletion, number) = try (deletion(request, access), request.version)
            return .confluent(
                try await registry.change(for: access.caller) {
                    try deletion.planVersion(number, in: $0.view)
                }
            )
        }
        table.addConfluent(.get, version + "/schema") {
            .bytes(try await read($0, $1).schema.utf8, type: Response.confluentType)
        }
        table.addConfluent(.get, version + "/referencedby") { try await listReferrers($0, $1) }
        table.addConfluent(.post, "compatibility/" + versions) {
            try await check($0, $1, againstOneVersion: false)
        }
        table.addConfluent(.post, "compatibility/" + version) {
            try await check($0, $1, againstOneVersion: true)
        }
    }

    private func subject(
        of request: APIRequest,
        for operation: ACLOperation,
        _ access: SubjectAccess
    ) throws -> SubjectName {
        let subject = try request.subject
        try access.require(operation, subject)
        return subject
    }

    private func listSubjects(
        _ request: APIRequest,
        _ access: SubjectAccess
    ) async throws -> Response {
        let (deleted, deletedOnly) = try (request.flag("deleted"), request.deletedOnly)
        let prefix = request.subjectPrefix
        let subjects = try await registry.snapshot(for: access.caller).view.subjects
        let names = subjects.filter { name, record in
            let isLive = record.versions.contains { !$0.deleted }
            return !record.versions.isEmpty && (deletedOnly ? !isLive : isLive || deleted)
                && name.hasPrefix(prefix) && access.allows(.describe, name)
        }
        return .confluent(try request.page(of: names.keys.sorted()))
    }

    private func listVersions(
        _ request: APIRequest,
        _ access: SubjectAccess
    ) async throws -> Response {
        let subject = try subject(of: request, for: .describe, access)
        let (deleted, deletedOnly) = try (request.flag("deleted"), request.deletedOnly)
        let marksDeleted = try request.flag("deletedAsNegative")
        let versions = try await registry.snapshot(for: access.caller).view[subject]
            .versions(includingDeleted: deleted || deletedOnly)
        guard !versions.isEmpty else { throw RegistryError.subjectNotFound(subject) }
        let numbers = versions.filter { $0.deleted || !deletedOnly }.map {
            $0.deleted && marksDeleted ? -Int($0.version) : Int($0.version)
        }
        return .confluent(try request.page(of: numbers))
    }

    private func read(_ request: APIRequest, _ access: SubjectAccess) async throws -> SchemaResponse
    {
        let subject = try subject(of: request, for: .read, access)
        let (number, deleted) = try (request.version, request.flag("deleted"))
        let snapshot = try await registry.snapshot(for: access.caller)
        let found = try snapshot.view.version(number, of: subject, includingDeleted: deleted)
        return try await request.format.response(for: access.caller) {
            try SchemaResponse(found, of: subject, in: snapshot, format: $0)
        }
    }

    /// The latest version whose metadata has all the properties of the request.
    ///
    /// Optimizing its mix of typed and untyped errors can crash Swift 6.3.1.
    @_optimize(none)
    private func find(_ request: APIRequest, _ access: SubjectAccess) async throws -> SchemaResponse
    {
        let subject = try subject(of: request, for: .read, access)
        let (properties, deleted) = try (request.properties, request.flag("deleted"))
        return try await registry.withSnapshot(for: access.caller) { snapshot -> SchemaResponse in
            _ = try snapshot.view.version(nil, of: subject, includingDeleted: deleted)
            let found = snapshot.view[subject].versions(includingDeleted: deleted).last { version in
                guard let metadata = snapshot.view.schemas[version.id]?.schema.metadata else {
                    return false
                }
                return properties.allSatisfy { metadata.has($0, $1) }
            }
            guard let found else { throw RegistryError(.schemaNotFound, "Schema not found") }
            return try SchemaResponse(found, of: subject, in: snapshot, format: request.format)
        }
    }

    private func listReferrers(
        _ request: APIRequest,
        _ access: SubjectAccess
    ) async throws -> Response {
        let subject = try subject(of: request, for: .read, access)
        let (number, deleted) = try (request.version, request.flag("deleted"))
        let view = try await registry.snapshot(for: access.caller).view
        let found = try view.version(number, of: subject, includingDeleted: number != nil)
        let target = SubjectVersion(subject: subject, version: found.version)
        return .confluent(
            try request.page(of: view.referrers(of: target, includingDeleted: deleted))
        )
    }

    private func register(_ request: APIRequest, _ access: SubjectAccess) async throws -> Response {
        let subject = try subject(of: request, for: .write, access)
        let body = try await request.confluentBody(SchemaBody.self)
        guard try !request.flag("force") else {
            throw RegistryError(
                .notPermitted,
                "force is not supported: set the compatibility to NONE"
            )
        }
        // Java clients send -1 and 0 for an ID and a version that they do not specify.
        let registration = Registration(
            subject: subject,
            schema: try body.submitted(by: access),
            normalize: try request.flag("normalize"),
            id: body.id.flatMap { $0 < 0 ? nil : $0 },
            version: body.version.flatMap { $0 < 1 ? nil : $0 }
        )
        let registered = try await registry.change(for: access.caller) {
            try await registration.plan(in: $0)
        }
        return .confluent(["id": registered.id, "version": registered.version])
    }

    private func lookUp(_ request: APIRequest, _ access: SubjectAccess) async throws -> Response {
        let subject = try subject(of: request, for: .read, access)
        let (deleted, normalize) = try (request.flag("deleted"), request.flag("normalize"))
        let schema = try await request.confluentBody(SchemaBody.self).submitted(by: access)
        return try await registry.withSnapshot(for: access.caller) { snapshot -> Response in
            _ = try snapshot.view.version(nil, of: subject, includingDeleted: deleted)
            let candidate = try await Candidate(
                schema,
                for: subject,
                normalize: normalize,
                in: snapshot
            )
            let versions = snapshot.view[subject].versions(includingDeleted: deleted)
            guard let found = try await candidate.match(among: versions) else {
                throw RegistryError(.schemaNotFound, "Schema not found")
            }
            return .confluent(
                try SchemaResponse(found, of: subject, in: snapshot, format: request.format)
            )
        }
    }

    private func deletion(_ request: APIRequest, _ access: SubjectAccess) throws -> Deletion {
        try Deletion(
            subject: subject(of: request, for: .delete, access),
            isPermanent: request.flag("permanent")
        )
    }

    /// A subject without versions accepts any valid schema.
    private func check(
        _ request: APIRequest,
        _ access: SubjectAccess,
        againstOneVersion: Bool
    ) async throws -> Response {
        let subject = try subject(of: request, for: .read, access)
        let (isVerbose, normalize) = try (request.flag("verbose"), request.flag("normalize"))
        let schema = try await request.confluentBody(SchemaBody.self).submitted(by: access)
        return try await registry.withSnapshot(for: access.caller) { snapshot -> Response in
            var versions = snapshot.view[subject].live
            if againstOneVersion, let number = try request.version {
                versions = versions.filter { $0.version == number }
                guard !versions.isEmpty else {
                    throw RegistryError(.versionNotFound, "Version \(number) not found.")
                }
            } else if againstOneVersion {
                versions = Array(versions.suffix(1))
            }
            let messages: [String]
            do throws(RegistryError) {
                let candidate = try await Candidate(
                    schema,
                    for: subject,
                    normalize: normalize,
                    in: snapshot
                )
                messages = try await candidate.conflicts(with: versions)
            } catch {
                guard isVerbose, error.code == .invalidSchema else { throw error }
                return .confluent(Verdict(isCompatible: false, messages: [error.message]))
            }
            return .confluent(
                Verdict(isCompatible: messages.isEmpty, messages: isVerbose ? messages : nil)
            )
        }
    }
}
