internal import HTTPTypes
internal import Hummingbird
internal import MartletController
internal import MartletModel
internal import MartletOperations
internal import MartletSchemas

/// Confluent's `/config` and `/mode`, of the registry and of subjects.
struct SettingsRoutes {
    /// Responses to PUT name the level `compatibility`, and all others `compatibilityLevel`.
    private struct Config: Encodable {
        var compatibility: CompatibilityLevel?
        var compatibilityLevel: CompatibilityLevel?
        var normalize: Bool?
        var validateNewSchemas: Bool?
    }

    private struct ModeBody: Decodable {
        let mode: String?
    }

    let registry: SchemaRegistry

    func add(to table: inout RouteTable) {
        for suffix in ["", "/{name}"] {
            table.addConfluent(.get, "config" + suffix) { try await readConfig($0, $1) }
            table.addConfluent(.put, "config" + suffix) { try await writeConfig($0, $1) }
            table.addConfluent(.delete, "config" + suffix) { try await deleteConfig($0, $1) }
            table.addConfluent(.get, "mode" + suffix) { try await readMode($0, $1) }
            table.addConfluent(.put, "mode" + suffix) { try await writeMode($0, $1) }
            table.addConfluent(.delete, "mode" + suffix) { try await deleteMode($0, $1) }
        }
    }

    /// The subject in the path, or nil for the registry, whose settings every user may read.
    private func readable(_ request: APIRequest, _ access: SubjectAccess) throws -> SubjectName? {
        guard try !request.exactName().isEmpty else { return nil }
        let subject = try request.subject
        if !access.allows(.describeConfigs, subject) { try access.require(.describe, subject) }
        return subject
    }

    private func update(_ request: APIRequest, _ access: SubjectAccess) throws -> SettingsUpdate {
        guard try !request.exactName().isEmpty else {
            try access.requireAdmin()
            return SettingsUpdate(subject: nil)
        }
        let subject = try request.subject
        try access.require(.alterConfigs, subject)
        return SettingsUpdate(subject: subject)
    }

    private static func config(of subject: SubjectName?, in view: RegistryView) -> Config {
        Config(
            compatibilityLevel: view.compatibility(of: subject),
            normalize: view.normalizes(subject),
            validateNewSchemas: view.validatesNewSchemas(subject)
        )
    }

    private func readConfig(_ request: APIRequest, _ access: SubjectAccess) async throws -> Response
    {
        let subject = try readable(request, access)
        let view = try await registry.snapshot(for: access.caller).view
        guard let subject, try !request.flag("defaultToGlobal") else {
            return .confluent(Self.config(of: subject, in: view))
        }
        let own = view[subject].settings
        guard own.hasConfig else {
            throw RegistryError(
                .noSubjectConfig,
                "Subject '\(subject)' does not have subject-level compatibility configured"
            )
        }
        return .confluent(
            Config(
                compatibilityLevel: own.compatibility,
                normalize: own.normalize,
                validateNewSchemas: own.validateNewSchemas
            )
        )
    }

    private func writeConfig(
        _ request: APIRequest,
        _ access: SubjectAccess
    ) async throws -> Response {
        let update = try update(request, access)
        let config = try Self.parse(await request.confluentBody([String: JSONValue].self))
        try await registry.change(for: access.caller) {
            let change = try update.planConfig(
                compatibility: config.compatibility,
                normalize: config.normalize,
                validateNewSchemas: config.validateNewSchemas,
                in: $0.view
            )
            return Plan(value: (), change: change)
        }
        return .confluent(config)
    }

    private static func parse(_ fields: [String: JSONValue]) throws(RegistryError) -> Config {
        var config = Config()
        for (name, value) in fields.sorted(by: { $0.key > $1.key }) where value != .null {
            switch (name, value) {
            // Some clients send back what they have read; `compatibility` is applied last.
            case ("compatibility", _), ("compatibilityLevel", _):
                guard let level = CompatibilityLevel(rawValue: value.string?.uppercased() ?? "")
                else {
                    let names = CompatibilityLevel.allCases.map(\.rawValue).joined(separator: ", ")
                    let message = "Invalid compatibility level: expected one of \(names)"
                    throw RegistryError(.invalidCompatibility, message)
                }
                config.compatibility = level
            case ("normalize", .bool(let flag)): config.normalize = flag
            case ("validateNewSchemas", .bool(let flag)): config.validateNewSchemas = flag
            case ("normalize", _), ("validateNewSchemas", _):
                throw RegistryError(.badRequest, "\(name) must be true or false")
            // These values turn off a feature that the registry does not have.
            case ("validateFields", .bool(false)), ("validateRules", .bool(false)): continue
            case _ where value.isBlank && value != .bool(false): continue
            default:
                throw RegistryError(
                    .notPermitted,
                    "The setting '\(name.prefix(64))' is not supported: "
                        + "only compatibility, normalize and validateNewSchemas are"
                )
            }
        }
        return config
    }

    /// Responds with the settings that were in effect.
    private func deleteConfig(
        _ request: APIRequest,
        _ access: SubjectAccess
    ) async throws -> Response {
        let update = try update(request, access)
        let former = try await registry.change(for: access.caller) {
            Plan(
                value: Self.config(of: update.subject, in: $0.view),
                change: try update.planConfigRemoval(in: $0.view)
            )
        }
        return .confluent(former)
    }

    private func readMode(_ request: APIRequest, _ access: SubjectAccess) async throws -> Response {
        let subject = try readable(request, access)
        let view = try await registry.snapshot(for: access.caller).view
        guard let subject, try !request.flag("defaultToGlobal") else {
            return .confluent(["mode": view.mode(of: subject)])
        }
        guard let mode = view[subject].settings.mode else {
            throw RegistryError(
                .noSubjectMode,
                "Subject '\(subject)' does not have subject-level mode configured"
            )
        }
        return .confluent(["mode": mode])
    }

    private func writeMode(_ request: APIRequest, _ access: SubjectAccess) async throws -> Response
    {
        let (update, force) = try (update(request, access), request.flag("force"))
        let body = try await request.confluentBody(ModeBody.self)
        guard let mode = RegistryMode(rawValue: body.mode?.uppercased() ?? "") else {
            let names = RegistryMode.allCases.map(\.rawValue).joined(separator: ", ")
            throw RegistryError(.invalidMode, "Invalid mode: expected one of \(names)")
        }
        // An import chooses IDs, which all subjects share.
        if mode == .importing { try access.requireAdmin() }
        try await registry.change(for: access.caller) {
            Plan(value: (), change: try update.planMode(mode, force: force, in: $0.view))
        }
        return .confluent(["mode": mode])
    }

    private func deleteMode(_ request: APIRequest, _ access: SubjectAccess) async throws -> Response
    {
        let update = try update(request, access)
        let former = try await registry.change(for: access.caller) {
            Plan(
                value: $0.view.settings(of: update.subject).mode ?? .readWrite,
                change: try update.planMode(nil, force: false, in: $0.view)
            )
        }
        return .confluent(["mode": former])
    }
}
