extension ServicesClient {
    /// The schema registry of the client's tenant.
    public var schemas: SchemaRegistryClient { SchemaRegistryClient(self) }
}

/// Registers and reads schemas through Confluent's schema registry API.
///
/// Its `ServicesClient` caches schemas by ID and the IDs of registered schemas, so that repeating
/// ``schema(id:)`` or ``register(_:under:normalize:)`` for each record makes no request.
///
/// Calls throw ``MartletError``: `notFound` for an unknown subject, version or ID, `conflict` for an
/// incompatible schema, and `invalidArgument` for an invalid one.
public struct SchemaRegistryClient: Sendable {
    let services: ServicesClient

    /// The path under which the API is served, such as `/apis/ccompat/v7`; empty for Martlet.
    let root: String

    package init(_ services: ServicesClient, root: String = "") {
        self.services = services
        self.root = root
    }

    /// Adds a schema to a subject as its next version, unless the subject has it already.
    ///
    /// - Parameters:
    ///   - definition: The schema.
    ///   - subject: The subject, such as `orders-value` for the values of the topic `orders`.
    ///   - normalize: Whether schemas that differ only in irrelevant order count as the same.
    /// - Returns: The schema's ID.
    /// - Throws: ``MartletError``; for `conflict`, its message says what is incompatible.
    @discardableResult
    public func register(
        _ definition: SchemaDefinition,
        under subject: String,
        normalize: Bool = false
    ) async throws -> Int32 {
        let key = SchemaCache.Registration(
            subject: subject,
            definition: definition,
            isNormalized: normalize
        )
        if let id = services.schemaCache.id(of: key) { return id }
        let id = try await register(SchemaMessage(definition), under: subject, normalize: normalize)
            .id
        services.schemaCache.remember(key, as: id)
        return id
    }

    /// Finds the version of a subject that has a schema, without registering it.
    ///
    /// - Parameters:
    ///   - definition: The schema.
    ///   - subject: The subject.
    ///   - normalize: Whether schemas that differ only in irrelevant order count as the same.
    /// - Returns: The version.
    /// - Throws: ``MartletError``.
    public func lookUp(
        _ definition: SchemaDefinition,
        under subject: String,
        normalize: Bool = false
    ) async throws -> SchemaVersion {
        let request = try request(
            "lookUp",
            .post,
            ["subjects", segment(subject)],
            flags: ["normalize": normalize],
            body: SchemaMessage(definition),
            effect: .read
        )
        return try (await services.call(request) as SchemaMessage).version(of: subject)
    }

    /// Reads a schema by the ID that records carry.
    ///
    /// - Parameter id: The ID.
    /// - Returns: The schema, even if its versions are soft-deleted.
    /// - Throws: ``MartletError``.
    public func schema(id: Int32) async throws -> SchemaDefinition {
        if let cached = services.schemaCache.definition(of: id) { return cached }
        let message: SchemaMessage = try await services.call(
            request("get", .get, ["schemas", "ids", "\(id)"])
        )
        services.schemaCache.remember(message.definition, as: id)
        return message.definition
    }

    /// Reads a version of a subject.
    ///
    /// - Parameters:
    ///   - number: The version, or nil for the latest.
    ///   - subject: The subject.
    ///   - includingDeleted: Whether a soft-deleted version is found too.
    /// - Returns: The version.
    /// - Throws: ``MartletError``.
    public func version(
        _ number: Int32? = nil,
        of subject: String,
        includingDeleted: Bool = false
    ) async throws -> SchemaVersion {
        let path = try [
            "subjects", segment(subject), "versions", number.map(String.init) ?? "latest",
        ]
        let message: SchemaMessage = try await services.call(
            request("getVersion", .get, path, flags: ["deleted": includingDeleted])
        )
        return try message.version(of: subject)
    }

    /// Lists the subjects that the user may describe.
    ///
    /// - Parameter includingDeleted: Whether soft-deleted subjects are listed too.
    /// - Returns: Their names, in order.
    /// - Throws: ``MartletError``.
    public func subjects(includingDeleted: Bool = false) async throws -> [String] {
        try await services.call(
            request("listSubjects", .get, ["subjects"], flags: ["deleted": includingDeleted])
        )
    }

    /// Lists the versions of a subject.
    ///
    /// - Parameters:
    ///   - subject: The subject.
    ///   - includingDeleted: Whether soft-deleted versions are listed too.
    /// - Returns: Their numbers, in order.
    /// - Throws: ``MartletError``.
    public func versions(of subject: String, includingDeleted: Bool = false) async throws -> [Int32]
    {
        let path = try ["subjects", segment(subject), "versions"]
        return try await services.call(
            request("listVersions", .get, path, flags: ["deleted": includingDeleted])
        )
    }

    /// Checks a schema as a registration would, and changes nothing.
    ///
    /// - Parameters:
    ///   - definition: The schema.
    ///   - subject: The subject.
    /// - Returns: Why the schema is invalid or incompatible; empty if it would be accepted.
    /// - Throws: ``MartletError``.
    public func incompatibilities(
        of definition: SchemaDefinition,
        with subject: String
    ) async throws -> [String] {
        struct Verdict: Decodable {
            let isCompatible: Bool
            let messages: [String]?
        }
        let verdict: Verdict = try await services.call(
            request(
                "check",
                .post,
                ["compatibility", "subjects", segment(subject), "versions"],
                flags: ["verbose": true],
                body: SchemaMessage(definition),
                effect: .read
            )
        )
        guard !verdict.isCompatible else { return [] }
        return verdict.messages.flatMap { $0.isEmpty ? nil : $0 } ?? ["the schema is incompatible"]
    }

    /// Reads the compatibility level that is in effect.
    ///
    /// - Parameter subject: A subject, or nil for the default of all subjects.
    /// - Returns: The level.
    /// - Throws: ``MartletError``.
    public func compatibility(of subject: String? = nil) async throws -> SchemaCompatibility {
        try await config(of: subject, inherited: true).compatibility ?? .backward
    }

    /// Sets the compatibility level.
    ///
    /// - Parameters:
    ///   - level: The level.
    ///   - subject: A subject, or nil for the default of all subjects, which needs a tenant admin.
    /// - Throws: ``MartletError``.
    public func setCompatibility(
        _ level: SchemaCompatibility,
        of subject: String? = nil
    ) async throws {
        try await setConfig(SchemaConfig(compatibility: level), of: subject)
    }

    /// Deletes a version, or all versions of a subject.
    ///
    /// A soft delete keeps the schemas readable by ID. A permanent one must follow it, and leaves the
    /// records that use them undecodable.
    ///
    /// - Parameters:
    ///   - subject: The subject.
    ///   - version: The version, or nil for all.
    ///   - permanently: Whether soft-deleted versions are removed.
    /// - Returns: The numbers of the deleted versions.
    /// - Throws: ``MartletError``.
    @discardableResult
    public func delete(
        _ subject: String,
        version: Int32? = nil,
        permanently: Bool = false
    ) async throws -> [Int32] {
        defer { services.schemaCache.removeAll() }
        let path =
            try ["subjects", segment(subject)] + (version.map { ["versions", "\($0)"] } ?? [])
        let response = try await services.send(
            request("delete", .delete, path, flags: ["permanent": permanently])
        )
        return version == nil
            ? try response.decode([Int32].self) : [try response.decode(Int32.self)]
    }
}

extension Codec {
    /// Returns a codec that puts a schema ID before this codec's bytes, and skips it when it decodes.
    ///
    /// JSON and Protobuf data is decoded whatever its ID. Avro data cannot be read without the schema
    /// that wrote it, so one with another ID fails: use ``SchemaFrame`` and
    /// ``SchemaRegistryClient/schema(id:)`` to resolve it.
    ///
    /// - Parameters:
    ///   - schemaID: The ID of the schema that describes this codec's bytes.
    ///   - format: The format of that schema.
    ///   - messageIndexes: For Protobuf, the path to the message type in its file.
    /// - Returns: The codec.
    public func framed(
        schemaID: Int32,
        format: SchemaDefinition.Format,
        messageIndexes: [Int32] = [0]
    ) -> Codec {
        let indexes = format == .protobuf ? messageIndexes : nil
        return Codec(
            encode: {
                SchemaFrame(schemaID: schemaID, messageIndexes: indexes, payload: try encode($0))
                    .bytes
            },
            decode: { bytes in
                let frame = try SchemaFrame(parsing: bytes, as: format)
                guard format != .avro || frame.schemaID == schemaID else {
                    throw MartletError(
                        .codec,
                        "the data has schema \(frame.schemaID), not \(schemaID)"
                    )
                }
                return try decode(frame.payload)
            }
        )
    }
}
