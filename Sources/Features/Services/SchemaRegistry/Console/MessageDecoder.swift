internal import MartletController
internal import MartletEnvironment
public import MartletModel
public import MartletOperations
public import MartletSchemas

/// A key or value as its schema describes it.
public struct DecodedMessageField: Codable, Sendable {
    let schemaId: Int32

    /// JSON text, unless there is an `error`.
    var json: BytesField?
    var error: String?
}

/// Decodes the keys and values of one response, with the schemas that its caller may read.
public struct MessageDecoder {
    private let registry: SchemaRegistry
    private let access: SubjectAccess
    private let limit: Int

    /// Read at the first field with a schema ID, and so after the records; nil until then.
    private var loaded: (snapshot: Result<RegistrySnapshot, APIError>, at: Runtime.Instant)?

    /// Creates a decoder that cuts each result off after `limit` bytes.
    public init(_ registry: SchemaRegistry, for caller: Caller, limit: Int) {
        self.registry = registry
        access = SubjectAccess(caller)
        self.limit = limit
    }

    /// Whether the bytes start like a schema ID.
    public static func isFramed(_ bytes: ByteSlice?) -> Bool {
        bytes.map { $0.count >= 5 && $0[0] == 0 } ?? false
    }

    /// Returns nil unless the bytes start with the ID of a schema; other binary data can look like that.
    public mutating func decode(_ bytes: ByteSlice?) async -> DecodedMessageField? {
        guard Self.isFramed(bytes), let record = WireRecord(bytes?.array ?? []) else { return nil }
        var field = DecodedMessageField(schemaId: record.schemaID)
        do {
            let (snapshot, start) = try await load()
            guard try access.isDecodable(record.schemaID, in: snapshot) else { return nil }
            guard start.duration(to: .now) < RegistryLimits.decodingDuration else {
                throw APIError(.timeout, "the page took too long to decode")
            }
            let value = try snapshot.parsed(record.schemaID).decode(record.payload)
            field.json = BytesField(ByteSlice(value.text), limit: limit)
        } catch {
            field.error =
                (error as? SchemaError)?.description ?? (error as? RegistryError)?.message
                ?? APIError(error).message
        }
        return field
    }

    private mutating func load() async throws -> (RegistrySnapshot, Runtime.Instant) {
        if let loaded { return (try loaded.snapshot.get(), loaded.at) }
        do {
            loaded = (.success(try await registry.snapshot(for: access.caller)), .now)
        } catch {
            loaded = (.failure(APIError(error)), .now)
        }
        return try await load()
    }
}

/// The schemas with which a caller may decode the records that it has read so far.
public struct DecodingSchemas {
    private let snapshot: RegistrySnapshot
    private let access: SubjectAccess

    /// Saves checking the ACLs again for a run of records with the same schema.
    private var latest: (id: Int32, schema: Schema?)?

    public init(_ registry: SchemaRegistry, for caller: Caller) async throws {
        snapshot = try await registry.snapshot(for: caller)
        access = SubjectAccess(caller)
    }

    /// The JSON text of a key or value; nil unless a schema that the caller may read decodes it.
    public mutating func json(of bytes: ByteSlice?) -> ByteSlice? {
        guard let record = WireRecord(bytes?.array ?? []) else { return nil }
        if latest?.id != record.schemaID {
            latest = (record.schemaID, try? schema(id: record.schemaID))
        }
        return (try? latest?.schema?.decode(record.payload)).map { ByteSlice($0.text) }
    }

    /// Returns nil if there is no schema with this ID.
    public func schema(id: Int32) throws -> Schema? {
        guard try access.isDecodable(id, in: snapshot) else { return nil }
        do throws(RegistryError) {
            return try snapshot.parsed(id)
        } catch {
            throw APIError(registry: error)
        }
    }
}

extension SubjectAccess {
    /// Whether the schema exists; it throws unless the caller may read it and all that it references.
    fileprivate func isDecodable(
        _ id: Int32,
        in snapshot: RegistrySnapshot
    ) throws(APIError) -> Bool {
        guard let stored = snapshot.view.schemas[id]?.schema else { return false }
        guard mayRead(id: id, in: snapshot.view),
            snapshot.referencedVersions(of: stored).keys.allSatisfy({ allows(.read, $0.subject) })
        else { throw APIError(.forbidden, "you may not read schema \(id) or its references") }
        return true
    }
}
