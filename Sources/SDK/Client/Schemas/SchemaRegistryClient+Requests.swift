package import MartletModel

#if canImport(FoundationEssentials)
internal import FoundationEssentials
#else
internal import Foundation
#endif

/// A schema in a request or response of Confluent's API.
package struct SchemaMessage: Codable {
    /// Decodes any value without reading it.
    private struct Unread: Codable {
        init(from decoder: any Decoder) {}
    }

    private let schemaType: SchemaDefinition.Format?
    private let schema: String
    private let references: [SchemaDefinition.Reference]?
    private let id: Int32?
    private let version: Int32?
    private let metadata: JSONValue?
    private var ruleSet: Unread?

    /// Only an import names the ID and the version.
    package init(
        _ definition: SchemaDefinition,
        id: Int32? = nil,
        version: Int32? = nil,
        metadata: JSONValue? = nil
    ) {
        schemaType = definition.format
        schema = definition.text
        references = definition.references
        self.id = id
        self.version = version
        self.metadata = metadata
    }

    var definition: SchemaDefinition {
        SchemaDefinition(schemaType ?? .avro, schema, references: references ?? [])
    }

    func version(of subject: String) throws(MartletError) -> SchemaVersion {
        guard let id, let version else {
            throw MartletError(.invalidResponse, "the response has no ID or no version")
        }
        return SchemaVersion(
            subject: subject,
            version: version,
            id: id,
            definition: definition,
            metadata: metadata,
            hasRules: ruleSet != nil
        )
    }
}

/// The settings under `/config`; nil is not set.
package struct SchemaConfig: Encodable, Equatable, Sendable {
    package var compatibility: SchemaCompatibility?
    package var normalize: Bool?
    package var validateNewSchemas: Bool?

    package init(
        compatibility: SchemaCompatibility? = nil,
        normalize: Bool? = nil,
        validateNewSchemas: Bool? = nil
    ) {
        self.compatibility = compatibility
        self.normalize = normalize
        self.validateNewSchemas = validateNewSchemas
    }
}

// What only the CLI calls, and the construction of requests. A nil subject stands for the registry.
extension SchemaRegistryClient {
    package struct Registered: Decodable, Sendable {
        package let id: Int32

        /// Other registries do not report it.
        package let version: Int32?
    }

    private struct Mode: Codable {
        let mode: String
    }

    @discardableResult
    package func register(
        _ message: SchemaMessage,
        under subject: String,
        normalize: Bool = false
    ) async throws -> Registered {
        let path = try ["subjects", segment(subject), "versions"]
        return try await services.call(
            request(
                "register",
                .post,
                path,
                flags: ["normalize": normalize],
                body: message,
                effect: .idempotentWrite
            )
        )
    }

    /// Unless `inherited`, only what was set for the subject itself.
    package func config(of subject: String?, inherited: Bool) async throws -> SchemaConfig {
        struct Config: Decodable {
            let compatibilityLevel: SchemaCompatibility?
            let normalize: Bool?
            let validateNewSchemas: Bool?
        }
        let config: Config? = try await setting("config", of: subject, inherited: inherited)
        return SchemaConfig(
            compatibility: config?.compatibilityLevel,
            normalize: config?.normalize,
            validateNewSchemas: config?.validateNewSchemas
        )
    }

    /// Sets the values that are not nil, or removes all for a nil `config`.
    package func setConfig(_ config: SchemaConfig?, of subject: String?) async throws {
        try await set("config", to: config, of: subject)
    }

    package func mode(of subject: String?, inherited: Bool) async throws -> String? {
        (try await setting("mode", of: subject, inherited: inherited) as Mode?)?.mode
    }

    package func setMode(_ mode: String?, of subject: String?, force: Bool = false) async throws {
        try await set("mode", to: mode.map(Mode.init), of: subject, force: force)
    }

    private func setting<Value: Decodable>(
        _ name: String,
        of subject: String?,
        inherited: Bool
    ) async throws -> Value? {
        let path = try [name] + (subject.map { [try segment($0)] } ?? [])
        let read = try request("getSetting", .get, path, flags: ["defaultToGlobal": inherited])
        return try await MartletError.unlessNotFound { try await services.call(read) as Value }
    }

    private func set(
        _ name: String,
        to value: (any Encodable)?,
        of subject: String?,
        force: Bool = false
    ) async throws {
        let path = try [name] + (subject.map { [try segment($0)] } ?? [])
        let write = try request(
            "setSetting",
            value == nil ? .delete : .put,
            path,
            flags: ["force": force],
            body: value,
            effect: .idempotentWrite
        )
        if value == nil {
            _ = try await MartletError.unlessNotFound { try await services.send(write) }
        } else {
            try await services.send(write)
        }
    }

    /// An empty segment would select another route, such as the registry's own settings.
    func segment(_ subject: String) throws(MartletError) -> String {
        guard !subject.isEmpty else { throw MartletError(.invalidArgument, "the subject is empty") }
        return subject
    }

    func request(
        _ name: String,
        _ method: ServiceRequest.Method,
        _ path: [String],
        flags: [String: Bool] = [:],
        body: (any Encodable)? = nil,
        effect: ServiceRequest.Effect? = nil
    ) throws -> ServiceRequest {
        var request = ServiceRequest(
            "schemas.\(name)",
            method,
            path,
            query: flags.mapValues { $0 ? "true" : nil },
            root: root,
            effect: effect
        )
        if let body { request.body = [UInt8](try JSONEncoder().encode(body)) }
        return request
    }
}

extension MartletError {
    /// Confluent's `error_code`, if the registry rejected the request.
    package var registryCode: Int? {
        struct Body: Decodable {
            let errorCode: Int
        }
        guard case .rejected(let response, _, _) = cause as? ServiceFailure else { return nil }
        return (try? response.decode(Body.self))?.errorCode
    }

    /// Returns nil if `body` throws `notFound`.
    package static func unlessNotFound<Value>(
        _ body: () async throws -> Value
    ) async throws -> Value? {
        do {
            return try await body()
        } catch {
            guard (error as? MartletError)?.code == .notFound else { throw error }
            return nil
        }
    }
}
