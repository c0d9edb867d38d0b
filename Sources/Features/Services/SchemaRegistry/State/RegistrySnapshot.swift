internal import MartletController
internal import MartletEnvironment
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations
internal import MartletSchemas

/// A tenant's registry at one revision, whose schemas are parsed when they are needed.
struct RegistrySnapshot: Sendable {
    let view: RegistryView
    let tenant: TenantID
    let cache: ParsedSchemaCache
    let parsing: ParsingBudget

    /// Set only for planning a change.
    var lineage: Lineage?

    /// When a request stops comparing schemas; nil for no limit.
    var deadline: Runtime.Instant?

    /// Whether the request has run out of time, or was cancelled.
    var isOverdue: Bool { Task.isCancelled || deadline.map { Runtime.now >= $0 } == true }

    func parsed(_ id: Int32) throws(RegistryError) -> Schema {
        var visited: [Int32: Schema?] = [:]
        return try parsed(id, &visited)
    }

    /// Parses a schema that need not be stored; its references must be.
    func parse(_ schema: StoredSchema) throws(RegistryError) -> Schema {
        var visited: [Int32: Schema?] = [:]
        return try parse(schema, &visited)
    }

    /// Waits for the memory to parse a schema, its references, and one version of the subject at a time.
    func reserveMemory(
        toCompare schema: StoredSchema,
        with subject: SubjectName
    ) async throws(RegistryError) -> [QueuedBudget.Lease] {
        // The parser rejects such a text before it allocates anything.
        guard schema.text.utf8.count <= SchemaLimits.textBytes else { return [] }
        let ownBytes = textBytes(withReferences: schema)
        let versions = view[subject].versions.compactMap { view.schemas[$0.id]?.schema }
        let compared = versions.map(\.text.utf8.count).max() ?? 0
        // A subject that a larger node has filled must stay usable.
        guard
            ownBytes <= parsing.textBytesMax
                || versions.contains(where: { textBytes(withReferences: $0) > parsing.textBytesMax }
                )
        else {
            throw RegistryError(
                .schemaTooLarge,
                "This node has the memory to parse schemas of \(parsing.textBytesMax) bytes, "
                    + "including their references: shorten the schema, or raise --memory"
            )
        }
        let leases = await parsing.reserve(textBytes: ownBytes + compared, for: tenant)
        guard !isOverdue else {
            throw RegistryError(.timeout, "The registry is busy parsing other schemas: retry")
        }
        return leases
    }

    /// The versions that a schema references, directly or indirectly, with their IDs.
    func referencedVersions(of schema: StoredSchema) -> [SubjectVersion: Int32] {
        var found: [SubjectVersion: Int32] = [:]
        var open = schema.references
        while let reference = open.popLast() {
            guard found[reference.target] == nil, let id = try? id(of: reference) else { continue }
            found[reference.target] = id
            open += view.schemas[id]?.schema.references ?? []
        }
        return found
    }

    /// The text that is parsed for a schema: its own, and that of all the schemas it references.
    private func textBytes(withReferences schema: StoredSchema) -> Int {
        referencedVersions(of: schema).values.sorted().reduce(schema.text.utf8.count) {
            $0 + (view.schemas[$1]?.schema.text.utf8.count ?? 0)
        }
    }

    /// `visited` holds nil for a schema that is being parsed.
    private func parsed(
        _ id: Int32,
        _ visited: inout [Int32: Schema?]
    ) throws(RegistryError) -> Schema {
        let entry = try view.schema(id)
        let key = ParsedSchemaCache.Key(
            tenant: tenant,
            revision: entry.revision,
            fingerprint: entry.fingerprint
        )
        if let known = (visited[id] ?? nil) ?? cache[key] { return known }
        // A cycle can only come from direct writes to the keyspace.
        guard visited.updateValue(nil, forKey: id) == nil,
            visited.count <= SchemaLimits.references + 1
        else {
            throw .invalidSchema(
                "the references are circular, or reach more than \(SchemaLimits.references) schemas"
            )
        }
        let schema = try parse(entry.schema, &visited)
        visited[id] = schema
        cache.insert(schema, for: key)
        return schema
    }

    private func parse(
        _ schema: StoredSchema,
        _ visited: inout [Int32: Schema?]
    ) throws(RegistryError) -> Schema {
        var references: [Schema.Reference] = []
        for reference in schema.references {
            let other = try parsed(id(of: reference), &visited)
            references.append(Schema.Reference(name: reference.name, schema: other))
        }
        do throws(SchemaError) {
            return try Schema(schema.text, format: schema.format, references: references)
        } catch {
            throw .invalidSchema(error.description)
        }
    }

    private func id(of reference: SchemaReference) throws(RegistryError) -> Int32 {
        let versions = view[reference.subject].versions
        guard let found = versions.first(where: { $0.version == reference.version }) else {
            throw .missing(reference)
        }
        return found.id
    }
}

extension RegistryError {
    static func missing(_ reference: SchemaReference) -> RegistryError {
        .invalidSchema(
            "reference '\(reference.name)' names version \(reference.version) of subject "
                + "'\(reference.subject)', which does not exist"
        )
    }
}
