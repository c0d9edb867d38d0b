/// A request to delete versions of a subject.
///
/// A soft delete hides a version, and keeps its schema readable by ID. Only then can it be deleted
/// permanently, and its schema goes with the last version that has it.
struct Deletion {
    let subject: SubjectName
    let isPermanent: Bool

    /// Plans to delete all versions, and returns their numbers.
    func planSubject(in view: RegistryView) throws(RegistryError) -> Plan<[Int32]> {
        let record = view[subject]
        guard !record.versions.isEmpty else { throw .subjectNotFound(subject) }
        if isPermanent, !record.live.isEmpty {
            throw RegistryError(
                .subjectNotSoftDeleted,
                "Subject '\(subject)' must be soft-deleted before it is deleted permanently"
            )
        }
        if !isPermanent, record.live.isEmpty {
            throw RegistryError(
                .subjectSoftDeleted,
                "Subject '\(subject)' is soft-deleted: set permanent=true to delete it permanently"
            )
        }
        let numbers = record.versions(includingDeleted: isPermanent).map(\.version)
        return Plan(value: numbers, change: try change(numbers, "subject \(subject)", in: view))
    }

    /// Plans to delete one version, or the latest for nil, and returns its number.
    func planVersion(_ number: Int32?, in view: RegistryView) throws(RegistryError) -> Plan<Int32> {
        let includesDeleted = isPermanent || number != nil
        let found = try view.version(number, of: subject, includingDeleted: includesDeleted)
        let name = "Version \(found.version) of subject '\(subject)'"
        if isPermanent, !found.deleted {
            throw RegistryError(
                .versionNotSoftDeleted,
                "\(name) must be soft-deleted before it is deleted permanently"
            )
        }
        if !isPermanent, found.deleted {
            throw RegistryError(
                .versionSoftDeleted,
                "\(name) is soft-deleted: set permanent=true to delete it permanently"
            )
        }
        let resource = "subject \(subject) version \(found.version)"
        return Plan(value: found.version, change: try change([found.version], resource, in: view))
    }

    private func change(
        _ numbers: [Int32],
        _ resource: String,
        in view: RegistryView
    ) throws(RegistryError) -> RegistryChange {
        try view.requireWritable(subject)
        let selected = Set(numbers)
        var record = view[subject]
        let ids = Set(record.versions.filter { selected.contains($0.version) }.map(\.id))
        for index in record.versions.indices where selected.contains(record.versions[index].version)
        {
            record.versions[index].deleted = true
        }
        if isPermanent { record.versions.removeAll { selected.contains($0.version) } }
        if record.versions.isEmpty { record = SubjectRecord() }

        let kept = Set(record.versions(includingDeleted: isPermanent).map(\.id))
        func remains(_ id: Int32) -> Bool {
            kept.contains(id)
                || view.subjects(with: id, includingDeleted: isPermanent).contains { $0 != subject }
        }
        // Even a soft-deleted schema must keep its references, because old records are decoded with it.
        for number in numbers {
            let target = SubjectVersion(subject: subject, version: number)
            let referrers = view.referrers(of: target, includingDeleted: isPermanent)
            guard let referrer = referrers.first(where: remains) else { continue }
            throw RegistryError(
                .referenceExists,
                "Version \(number) of subject '\(subject)' is referenced by schema \(referrer): "
                    + "delete that schema's versions first\(isPermanent ? ", permanently" : "")"
            )
        }
        let action = isPermanent ? "DeleteSchemaPermanently" : "DeleteSchema"
        var change = RegistryChange(action, resource, in: view)
        change.subject = (subject, record)
        change.isDeletion = true
        if isPermanent { change.removed = ids.filter { !remains($0) }.sorted() }
        return change
    }
}
