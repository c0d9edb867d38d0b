internal import MartletNodeRuntime
internal import MartletSchemas

/// A schema from a request, parsed against one snapshot, and how it relates to a subject's versions.
struct Candidate {
    /// Its stored form, with only the metadata of the request.
    let stored: StoredSchema
    let subject: SubjectName
    let schema: Schema

    /// The latest version's metadata, if the request has none.
    private let inherited: SchemaMetadata?
    private let isNormalized: Bool
    private let snapshot: RegistrySnapshot

    /// Covers the parsed schemas for as long as the candidate exists.
    private let memory: [QueuedBudget.Lease]

    /// Parses `submitted`, in which the version -1 of a reference means the latest.
    init(
        _ submitted: StoredSchema,
        for subject: SubjectName,
        normalize: Bool,
        isImport: Bool = false,
        in snapshot: RegistrySnapshot
    ) async throws(RegistryError) {
        var stored = submitted
        for (index, reference) in stored.references.enumerated() where reference.version == -1 {
            guard let latest = snapshot.view[reference.subject].live.last else {
                throw .missing(reference)
            }
            stored.references[index].version = latest.version
        }
        memory = try await snapshot.reserveMemory(toCompare: stored, with: subject)
        var schema = try snapshot.parse(stored)
        isNormalized = normalize || snapshot.view.normalizes(subject) == true
        stored.text = isNormalized ? schema.normalized : schema.canonical
        if isNormalized, stored.format == .protobuf {
            // Normalizing removes declared map entries, which can renumber the messages after them.
            // Only Java's serializer, which sends text, allows for that, and only if it asked.
            let normalized = try snapshot.parse(stored)
            if normalize, !isImport, !schema.isDescriptor {
                schema = normalized
            } else if !schema.isEquivalent(to: normalized) {
                stored.text = schema.canonical
            }
        }
        if isNormalized { stored.references = stored.references.sortedByName }
        if stored.metadata?.isEmpty == true { stored.metadata = nil }
        let latest = snapshot.view[subject].live.last.flatMap { snapshot.view.schemas[$0.id] }
        inherited = submitted.metadata == nil && !isImport ? latest?.schema.metadata : nil
        self.schema = schema
        self.stored = stored
        self.subject = subject
        self.snapshot = snapshot
    }

    /// What is stored if it becomes the subject's next version.
    func appended(as version: Int32) -> StoredSchema {
        var appended = stored
        appended.metadata = stored.metadata ?? inherited
        if appended.metadata?.version != nil { appended.metadata?.version = String(version) }
        return appended
    }

    /// The newest of `versions` with this schema, by the rules of Confluent's `ParsedSchema.canLookup`.
    func match(
        among versions: [SubjectRecord.Version]
    ) async throws(RegistryError) -> SubjectRecord.Version? {
        let ids = snapshot.view.ids(of: stored)
        if let exact = versions.last(where: { ids.contains($0.id) }) { return exact }
        var fallback = inherited
        fallback?.version = nil
        for case let metadata? in [stored.metadata ?? SchemaMetadata(), fallback] {
            for version in versions.reversed() {
                try await pause()
                guard let other = snapshot.view.schemas[version.id]?.schema else { continue }
                if metadata.finds(other.metadata, at: version.version), means(other, id: version.id)
                {
                    return version
                }
            }
        }
        return nil
    }

    /// Whether the schema with this ID differs at most in what normalization removes.
    func isEquivalent(to id: Int32) -> Bool {
        guard let other = snapshot.view.schemas[id]?.schema else { return false }
        return other == stored
            || other.format == stored.format && other.metadata == stored.metadata
                && other.references.sortedByName == stored.references.sortedByName
                && (try? snapshot.parsed(id)).map(schema.isEquivalent) == true
    }

    /// Whether a stored schema has the same meaning, apart from its metadata.
    private func means(_ other: StoredSchema, id: Int32) -> Bool {
        let hasSameReferences = other.references.sortedByName == stored.references.sortedByName
        guard other.format == stored.format, hasSameReferences || stored.references.isEmpty else {
            return false
        }
        if other.text.utf8.elementsEqual(stored.text.utf8) { return true }
        switch stored.format {
        case .avro where !hasSameReferences:
            // Generated classes hold their schema with its references written out.
            let resolved = try? snapshot.parsed(id).resolved(normalized: true)
            return resolved?.utf8.elementsEqual(schema.normalized.utf8) == true
        case .avro:
            // Reordering attributes keeps the length, so most versions need no parsing.
            guard isNormalized || other.text.utf8.count == stored.text.utf8.count else {
                return false
            }
        case .json: guard isNormalized else { return false }
        // Some serializers send a Protobuf schema as text and others as a descriptor.
        case .protobuf: break
        }
        return (try? snapshot.parsed(id)).map(schema.isEquivalent) == true
    }

    /// Why the subject's compatibility level rejects it after `versions`; empty if it does not.
    ///
    /// It throws if the schema fails the checks for new schemas, which imported ones are spared.
    func conflicts(with versions: [SubjectRecord.Version]) async throws(RegistryError) -> [String] {
        do throws(SchemaError) {
            if snapshot.view.validatesNewSchemas(subject) != false { try schema.validateAsNew() }
        } catch {
            throw .invalidSchema(error.description)
        }
        let level = snapshot.view.compatibility(of: subject)
        guard level != .none else { return [] }
        for version in versions.reversed().prefix(level.isTransitive ? versions.count : 1) {
            try await pause()
            let old = try snapshot.parsed(version.id)
            guard let conflict = level.check(schema, against: [old]) else { continue }
            return conflict.reasons.map(\.description) + [
                "{oldSchemaVersion: \(version.version)}", "{compatibility: '\(level.rawValue)'}",
            ]
        }
        return []
    }

    /// Lets other requests run between the versions of a large subject.
    private func pause() async throws(RegistryError) {
        await Task.yield()
        guard !snapshot.isOverdue else {
            throw RegistryError(
                .timeout,
                "Comparing the schema with the versions of '\(subject)' took too long: "
                    + "delete old versions, or use a level that is not transitive"
            )
        }
    }
}

extension [SchemaReference] {
    fileprivate var sortedByName: [SchemaReference] { sorted { $0.name < $1.name } }
}
