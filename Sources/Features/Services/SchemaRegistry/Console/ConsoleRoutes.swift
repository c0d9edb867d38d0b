internal import HTTPTypes
internal import Hummingbird
internal import MartletController
internal import MartletOperations
internal import MartletSchemas

/// The registry's routes under `/api/v1`, which give the console a whole page in one request.
struct ConsoleRoutes {
    private struct Summary: Codable {
        let name: SubjectName
        let type: SchemaFormat?
        let latestVersion: Int32?
        let compatibility: CompatibilityLevel
        let mode: RegistryMode
        let deleted: Bool
        var versions: [SubjectRecord.Version]?

        init(_ name: SubjectName, in view: RegistryView) {
            let record = view[name]
            let latest = record.live.last ?? record.versions.last
            self.name = name
            type = latest.flatMap { view.schemas[$0.id]?.schema.format }
            latestVersion = latest?.version
            compatibility = view.compatibility(of: name)
            mode = view.mode(of: name)
            deleted = latest?.deleted ?? false
        }
    }

    private struct Version: Codable {
        let version: Int32
        let id: Int32
        let deleted: Bool
        let type: SchemaFormat
        let schema: String
        let references: [SchemaReference]
        let referencedBy: [SubjectVersion]
    }

    private struct NewVersion: Codable {
        let type: SchemaFormat?
        let schema: String
        let references: [SchemaReference]?
        let dryRun: Bool?
    }

    let registry: SchemaRegistry

    func add(to table: inout RouteTable) {
        table.addRead("subjects", query: PageRequest.parameters) { request, caller in
            let (wanted, access) = (try PageRequest(request), SubjectAccess(caller))
            let view = try await registry.snapshot(for: caller).view
            let names = view.subjects.filter {
                !$1.versions.isEmpty && access.allows(.describe, $0)
            }
            let (items, page) = wanted.select(Array(names.keys), by: \.description)
            return page.with(items.map { Summary($0, in: view) })
        }
        table.add(.get, "subjects/{name}", returns: Summary.self) { request, caller in
            try await respond(request, caller, .describe) { subject, view throws(RegistryError) in
                _ = try view.version(nil, of: subject, includingDeleted: true)
                var summary = Summary(subject, in: view)
                summary.versions = view[subject].versions
                return summary
            }
        }
        table.add(
            .post,
            "subjects/{name}/versions",
            takes: NewVersion.self,
            returns: SubjectRecord.Version.self
        ) { request, caller in
            do {
                return try .json(await register(request, caller))
            } catch let error as RegistryError {
                throw APIError(registry: error)
            }
        }
        table.add(.get, "subjects/{name}/versions/{version}", returns: Version.self) {
            request,
            caller in
            let number = try request.integer("version", in: 1...Int32.max)
            return try await respond(request, caller, .read) {
                subject,
                view throws(RegistryError) in
                try Self.version(number, of: subject, in: view, SubjectAccess(caller))
            }
        }
    }

    /// Returns the version that has the schema, or in a dry run would have it.
    private func register(
        _ request: APIRequest,
        _ caller: Caller
    ) async throws -> SubjectRecord.Version {
        let (subject, access) = (try request.subject, SubjectAccess(caller))
        try access.require(.write, subject)
        let new = try await request.body(NewVersion.self, bytesMax: RegistryLimits.bodyBytes)
        let body = SchemaBody(
            schema: new.schema,
            schemaType: new.type?.rawValue,
            references: new.references
        )
        let registration = Registration(subject: subject, schema: try body.submitted(by: access))
        guard new.dryRun == true else {
            return try await registry.change(for: caller) { try await registration.plan(in: $0) }
        }
        return try await registry.withSnapshot(for: caller) {
            try await registration.plan(in: $0).value
        }
    }

    private func respond<Value: Encodable>(
        _ request: APIRequest,
        _ caller: Caller,
        _ operation: ACLOperation,
        _ body: (SubjectName, RegistryView) throws(RegistryError) -> Value
    ) async throws -> Response {
        let subject = try request.subject
        do {
            try SubjectAccess(caller).require(operation, subject)
            return try .json(body(subject, await registry.snapshot(for: caller).view))
        } catch {
            guard let failure = error as? RegistryError else { throw error }
            throw APIError(registry: failure)
        }
    }

    private static func version(
        _ number: Int32?,
        of subject: SubjectName,
        in view: RegistryView,
        _ access: SubjectAccess
    ) throws(RegistryError) -> Version {
        let found = try view.version(number, of: subject, includingDeleted: true)
        let schema = try view.schema(found.id).schema
        let target = SubjectVersion(subject: subject, version: found.version)
        let referrers = view.referrers(of: target, includingDeleted: false).flatMap {
            view.versions(with: $0, includingDeleted: false)
        }
        return Version(
            version: found.version,
            id: found.id,
            deleted: found.deleted,
            type: schema.format,
            schema: schema.text,
            references: schema.references,
            referencedBy: referrers.filter { access.allows(.describe, $0.subject) }
        )
    }
}
