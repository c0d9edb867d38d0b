internal import MartletModel
internal import MartletOperations
internal import MartletSchemas

/// A request to add a schema to a subject.
struct Registration {
    let subject: SubjectName
    let schema: StoredSchema
    var normalize = false

    /// The ID that an import keeps.
    var id: Int32?

    /// The version that an import keeps, or that any other caller expects to be the next.
    var version: Int32?

    /// Returns the version that has the schema, which is new unless the subject has it already.
    func plan(
        in snapshot: RegistrySnapshot
    ) async throws(RegistryError) -> Plan<SubjectRecord.Version> {
        try subject.validate()
        let view = snapshot.view
        let candidate = try await Candidate(
            schema,
            for: subject,
            normalize: normalize,
            isImport: id != nil,
            in: snapshot
        )
        // In any mode, so that producers can start and an interrupted import can be repeated.
        if let existing = try await existing(candidate, in: view) { return Plan(value: existing) }
        try view.requireWritable(subject)
        let new: SubjectRecord.Version
        if view.mode(of: subject) == .importing {
            new = try imported(candidate, in: view)
        } else {
            new = try await appended(candidate, above: snapshot.lineage?.floor ?? 0, in: view)
        }
        var record = view[subject]
        record.versions = (record.versions + [new]).sorted { $0.version < $1.version }
        var change = RegistryChange(
            "RegisterSchema",
            "subject \(subject) version \(new.version) id \(new.id)",
            in: view
        )
        change.subject = (subject, record)
        change.registry.lastID = max(change.registry.lastID, new.id)
        if view.schemas[new.id] == nil {
            let stored = id == nil ? candidate.appended(as: new.version) : candidate.stored
            change.added = (new.id, stored)
        }
        try checkLimits(of: change, in: view)
        return Plan(value: new, change: change)
    }

    private func existing(
        _ candidate: Candidate,
        in view: RegistryView
    ) async throws(RegistryError) -> SubjectRecord.Version? {
        guard let version else {
            let found = try await candidate.match(among: view[subject].live)
            return id == nil || id == found?.id ? found : nil
        }
        // Repeating an import must not restore a version that has been deleted since.
        let named = view[subject].versions(includingDeleted: id != nil).filter {
            $0.version == version && $0.id == id ?? $0.id
        }
        if let same = named.first, candidate.isEquivalent(to: same.id) { return same }
        return try await candidate.match(among: id == nil ? named : [])
    }

    private func appended(
        _ candidate: Candidate,
        above floor: Int64,
        in view: RegistryView
    ) async throws(RegistryError) -> SubjectRecord.Version {
        guard id == nil else {
            throw RegistryError(.notPermitted, "Subject \(subject) is not in import mode")
        }
        for reference in candidate.stored.references
        where !view[reference.subject].live.contains(where: { $0.version == reference.version }) {
            throw .missing(reference)
        }
        let next = try nextVersion(after: view[subject].versions.last, above: floor)
        let conflicts = try await candidate.conflicts(with: view[subject].live)
        guard conflicts.isEmpty else {
            throw RegistryError(
                .incompatibleSchema,
                "Schema being registered is incompatible with an earlier schema for subject "
                    + "\"\(subject)\", details: [\(conflicts.joined(separator: ", "))]"
            )
        }
        if let shared = view.ids(of: candidate.appended(as: next)).first {
            return SubjectRecord.Version(version: next, id: shared)
        }
        let highest = Int32(clamping: max(view.highestIdentifier, floor))
        return SubjectRecord.Version(
            version: next,
            id: try Self.successor(of: highest, "schema ID")
        )
    }

    /// A subject from before a recovery may have lost versions, which clients still cache for references.
    ///
    /// So it continues above the floor, unless the caller asks for the very next number.
    private func nextVersion(
        after last: SubjectRecord.Version?,
        above floor: Int64
    ) throws(RegistryError) -> Int32 {
        let next = try Self.successor(of: last?.version, "version")
        guard version ?? next == next else {
            throw .invalidSchema("the next version of subject '\(subject)' is \(next)")
        }
        guard version == nil, let last, last.id <= floor, next <= floor else { return next }
        return try Self.successor(of: Int32(clamping: floor), "version")
    }

    private func imported(
        _ candidate: Candidate,
        in view: RegistryView
    ) throws(RegistryError) -> SubjectRecord.Version {
        guard let id else {
            throw RegistryError(
                .notPermitted,
                "Subject \(subject) is in import mode, where a schema needs an id"
            )
        }
        guard view.schemas[id] == nil || candidate.isEquivalent(to: id) else {
            throw RegistryError(.notPermitted, "ID \(id) already belongs to another schema")
        }
        let versions = view[subject].versions
        guard let version else {
            let next = try Self.successor(of: versions.last?.version, "version")
            return SubjectRecord.Version(version: next, id: id)
        }
        guard !versions.contains(where: { $0.version == version }) else {
            throw RegistryError(
                .notPermitted,
                "Version \(version) of subject \(subject) already has another schema or ID"
            )
        }
        return SubjectRecord.Version(version: version, id: id)
    }

    private static func successor(of number: Int32?, _ noun: String) throws(RegistryError) -> Int32
    {
        guard number != .max else {
            throw RegistryError(.notPermitted, "The highest \(noun), \(Int32.max), has been used")
        }
        return max(number ?? 0, 0) + 1
    }

    private func checkLimits(of change: RegistryChange, in view: RegistryView) throws(RegistryError)
    {
        try view.requireRoom(for: subject)
        guard view[subject].versions.count < RegistryLimits.versionsPerSubject else {
            throw .limit(RegistryLimits.versionsPerSubject, "versions of a subject")
        }
        guard view.versionCount < RegistryLimits.versions else {
            throw .limit(RegistryLimits.versions, "versions")
        }
        guard let added = change.added else { return }
        guard view.schemas.count < RegistryLimits.schemas else {
            throw .limit(RegistryLimits.schemas, "schemas")
        }
        guard view.schemaBytes + added.schema.encoded.count <= RegistryLimits.schemaBytes else {
            throw .limit(RegistryLimits.schemaBytes, "bytes of schemas")
        }
    }
}

extension RegistryView {
    /// Throws if the subject is new and cannot be created.
    func requireRoom(for subject: SubjectName) throws(RegistryError) {
        guard subjects[subject] == nil, subjects.count >= RegistryLimits.subjects else { return }
        throw .limit(RegistryLimits.subjects, "subjects")
    }
}
