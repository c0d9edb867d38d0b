internal import MartletSchemas

/// A schema from a request, parsed against one snapshot, and how it relates to a subject's versions.
struct Candidate {
    /// The form in which it would be stored.
    let stored: StoredSchema
    let subject: SubjectName
    private let schema: Schema
    private let isNormalized: Bool
    private let snapshot: RegistrySnapshot
    private let deadline = ContinuousClock.now + RegistryLimits.requestDuration

    /// Parses `submitted`, in which the version -1 of a reference means the latest.
    init(
        _ submitted: StoredSchema,
        for subject: SubjectName,
        normalize: Bool,
        in snapshot: RegistrySnapshot
    ) throws(RegistryError) {
        var stored = submitted
        for (index, reference) in stored.references.enumerated() where reference.version == -1 {
            guard let latest = snapshot.view[reference.subject].live.last else {
                throw .missing(reference)
            }
            stored.references[index].version = latest.version
        }
        schema = try snapshot.parse(stored)
        isNormalized = normalize || snapshot.view.normalizes(subject) == true
        stored.text = isNormalized ? schema.normalized : schema.canonical
        if isNormalized { stored.references = stored.references.sortedByName }
        self.stored = stored
        self.subject = subject
        self.snapshot = snapshot
    }

    /// The subject's newest version with this schema.
    func match(includingDeleted: Bool) async throws(RegistryError) -> SubjectRecord.Version? {
        let versions = snapshot.view[subject].versions(includingDeleted: includingDeleted)
        let ids = snapshot.view.ids(of: stored)
        if let exact = versions.last(where: { ids.contains($0.id) }) { return exact }
        // Some serializers send a Protobuf schema as text and others as a descriptor.
        guard isNormalized || stored.format == .protobuf else { return nil }
        for version in versions.reversed() {
            try await pause()
            if isEquivalent(to: version.id) { return version }
        }
        return nil
    }

    /// Whether the schema with this ID differs at most in what normalization removes.
    func isEquivalent(to id: Int32) -> Bool {
        guard let other = snapshot.view.schemas[id]?.schema else { return false }
        return other == stored
            || other.format == stored.format
                && other.references.sortedByName == stored.references.sortedByName
                && (try? snapshot.parsed(id)).map(schema.isEquivalent) == true
    }

    /// Why the subject's compatibility level rejects it after `versions`; empty if it does not.
    ///
    /// It throws if the schema fails the checks for new schemas, which imported ones are spared.
    func conflicts(with versions: [SubjectRecord.Version]) async throws(RegistryError) -> [String] {
        do throws(SchemaError) {
            try schema.validateAsNew()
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
        guard ContinuousClock.now < deadline, !Task.isCancelled else {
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
