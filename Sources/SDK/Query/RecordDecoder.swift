package import MartletClient
package import MartletModel
package import MartletSchemas
internal import Synchronization

/// The outcome of decoding a key or a value.
package enum DecodedField: Sendable {
    case decoded(id: Int32, JSONValue)

    /// The bytes do not start with a zero byte and a schema ID.
    case notFramed

    /// The schema is unknown or unreadable for this user, or the bytes do not match it.
    case failed(id: Int32, reason: String)
}

/// Decodes keys and values to JSON, with the schemas that it fetches by their IDs and caches.
package final class RecordDecoder: Sendable {
    /// Why a schema cannot be used, although the registry has answered.
    private struct Unusable: Error {
        let reason: String

        /// The registry's error, if the ACLs deny the schema or one of its references.
        var denial: MartletError?
    }

    private struct Entry {
        let schema: Result<Schema, Unusable>
        let fetchedAt = ContinuousClock.now
    }

    private struct Version: Hashable {
        let subject: String
        let number: Int32
    }

    private static let schemasMax = 4_096
    private static let schemaBytesMax = 64 << 20

    /// How long a failure is remembered; a mirror's records can arrive before their schemas.
    private static let failureLifetime = Duration.seconds(30)

    /// Confluent's error code for a request that the ACLs deny.
    private static let deniedCode = 40301

    private let registry: SchemaRegistryClient
    private let entries = Mutex(
        LRUTable<Int32, Entry>(countMax: schemasMax, costMax: schemaBytesMax)
    )

    package init(_ registry: SchemaRegistryClient) { self.registry = registry }

    /// Decodes a key or a value, and throws only if the registry cannot be asked.
    package func decode(_ bytes: some Collection<UInt8>) async throws -> DecodedField {
        guard let record = WireRecord(bytes) else { return .notFramed }
        let id = record.schemaID
        switch try await lookUp(id) {
        case .failure(let problem): return .failed(id: id, reason: problem.reason)
        case .success(let schema):
            do throws(SchemaError) {
                return .decoded(id: id, try schema.decode(record.payload))
            } catch {
                return .failed(id: id, reason: error.description)
            }
        }
    }

    /// Returns a schema with its references, or nil if it is unknown or invalid.
    ///
    /// It throws if the user may not read them, so that their records do not pass for other binary data.
    package func schema(id: Int32) async throws -> Schema? {
        let result = try await lookUp(id)
        if case .failure(let problem) = result, let denial = problem.denial { throw denial }
        return try? result.get()
    }

    private func lookUp(_ id: Int32) async throws -> Result<Schema, Unusable> {
        if let entry = entries.withLock({ $0.use(id) }) {
            if case .success = entry.schema { return entry.schema }
            if entry.fetchedAt.duration(to: .now) < Self.failureLifetime { return entry.schema }
        }
        var fetched: [Version: Schema?] = [:]
        let result: Result<Schema, Unusable>
        do {
            result = .success(try await parse(registry.schema(id: id), &fetched))
        } catch {
            result = .failure(try Self.unusable(error))
        }
        let parts = fetched.values.compactMap(\.self) + [try? result.get()].compactMap(\.self)
        let cost = parts.reduce(0) { $0 + $1.canonical.utf8.count }
        entries.withLock { $0.insert(Entry(schema: result), for: id, cost: cost) }
        return result
    }

    /// `fetched` holds nil for a version whose references are still being fetched.
    private func parse(
        _ definition: SchemaDefinition,
        _ fetched: inout [Version: Schema?]
    ) async throws -> Schema {
        var references: [Schema.Reference] = []
        for reference in definition.references {
            let key = Version(subject: reference.subject, number: reference.version)
            if fetched[key] == nil, fetched.count < SchemaLimits.references {
                fetched.updateValue(nil, forKey: key)
                let found = try await registry.version(
                    key.number,
                    of: key.subject,
                    includingDeleted: true
                )
                let schema = try await parse(found.definition, &fetched)
                fetched[key] = schema
            }
            guard let schema = fetched[key] ?? nil else {
                throw Unusable(reason: "the schema's references are circular or too many")
            }
            references.append(Schema.Reference(name: reference.name, schema: schema))
        }
        return try Schema(
            definition.text,
            format: SchemaFormat(definition.format),
            references: references
        )
    }

    /// Rethrows an error that is not about one schema.
    private static func unusable(_ error: any Error) throws -> Unusable {
        if let error = error as? Unusable { return error }
        if let error = error as? SchemaError { return Unusable(reason: error.description) }
        guard let failure = error as? MartletError,
            failure.code == .notFound || failure.registryCode == deniedCode
        else { throw error }
        return Unusable(reason: failure.message, denial: failure.code == .notFound ? nil : failure)
    }
}

extension MartletError {
    /// Whether the node has answered that it serves no registry to anyone.
    package var meansNoRegistry: Bool {
        switch cause as? ServiceFailure {
        case .notServed(_, let status): status == 404
        case .disabled: true
        default: false
        }
    }
}

extension SchemaFormat {
    fileprivate init(_ format: SchemaDefinition.Format) {
        switch format {
        case .avro: self = .avro
        case .protobuf: self = .protobuf
        case .json: self = .json
        }
    }
}
