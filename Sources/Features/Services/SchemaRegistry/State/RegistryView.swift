internal import MartletModel
internal import MartletOperations
internal import MartletSchemas

/// One tenant's registry in memory, with the indexes that requests need.
struct RegistryView: CountingView {
    struct Entry {
        let schema: StoredSchema
        let fingerprint: ByteSlice

        /// The revision that wrote it; an import may give the ID of a deleted schema to another.
        let revision: Int64

        /// The size of its text and metadata.
        let listedBytes: Int
    }

    private(set) var registry = RegistryRecord()

    /// The revision of the last change, which the next one must name; zero before the first.
    private(set) var registryRevision: Int64 = 0
    private(set) var subjects: [SubjectName: SubjectRecord] = [:]
    private(set) var schemas: [Int32: Entry] = [:]
    private(set) var versionCount = 0
    private(set) var schemaBytes = 0
    private(set) var lineageEntry: KeyValue?

    /// An import can give one schema several IDs.
    private var idsByFingerprint: [ByteSlice: Set<Int32>] = [:]
    private var subjectsByID: [Int32: Set<SubjectName>] = [:]
    private var referrersByVersion: [SubjectVersion: Set<Int32>] = [:]

    init() {}

    var ownRevision: Int64 { lineageEntry?.modRevision ?? registryRevision }
    var highestIdentifier: Int64 { Int64(max(registry.lastID, schemas.keys.max() ?? 0)) }

    mutating func put(_ entry: KeyValue) {
        remove(entry.key)
        switch RegistryKey(entry.key) {
        case .registry:
            registry = StoredJSON.decode(RegistryRecord.self, from: entry.value) ?? registry
            registryRevision = entry.modRevision
        case .subject(let name):
            guard let record = StoredJSON.decode(SubjectRecord.self, from: entry.value) else {
                break
            }
            subjects[name] = record
            versionCount += record.versions.count
            for version in record.versions { subjectsByID[version.id, default: []].insert(name) }
        case .schema(let id):
            guard let schema = StoredSchema(decoding: entry.value) else { break }
            let fingerprint = schema.fingerprint
            let metadataBytes = schema.metadata.map { StoredJSON.encode($0).count } ?? 0
            schemas[id] = Entry(
                schema: schema,
                fingerprint: fingerprint,
                revision: entry.modRevision,
                listedBytes: schema.text.utf8.count + metadataBytes
            )
            schemaBytes += schema.encoded.count
            idsByFingerprint[fingerprint, default: []].insert(id)
            for reference in schema.references {
                referrersByVersion[reference.target, default: []].insert(id)
            }
        case nil: if entry.key == Lineage.key { lineageEntry = entry }
        }
    }

    mutating func remove(_ key: ByteSlice) {
        switch RegistryKey(key) {
        case .registry: (registry, registryRevision) = (RegistryRecord(), 0)
        case .subject(let name):
            guard let record = subjects.release(name) else { break }
            versionCount -= record.versions.count
            for version in record.versions { subjectsByID.remove(name, from: version.id) }
        case .schema(let id):
            guard let entry = schemas.release(id) else { break }
            schemaBytes -= entry.schema.encoded.count
            idsByFingerprint.remove(id, from: entry.fingerprint)
            for reference in entry.schema.references {
                referrersByVersion.remove(id, from: reference.target)
            }
        case nil: if key == Lineage.key { lineageEntry = nil }
        }
    }

    /// An empty record if there is no such subject.
    subscript(subject: SubjectName) -> SubjectRecord { subjects[subject] ?? SubjectRecord() }

    func schema(_ id: Int32) throws(RegistryError) -> Entry {
        guard let entry = schemas[id] else { throw .schemaNotFound(id) }
        return entry
    }

    /// The IDs under which exactly this schema is stored, in ascending order.
    func ids(of schema: StoredSchema) -> [Int32] {
        idsByFingerprint[schema.fingerprint]?.sorted() ?? []
    }

    /// The subjects that have the schema as a version, in order.
    func subjects(with id: Int32, includingDeleted: Bool) -> [SubjectName] {
        (subjectsByID[id] ?? []).filter { includingDeleted || isLive(id, in: $0) }.sorted()
    }

    /// It includes the subjects in which the schema is soft-deleted.
    func subjectCount(with id: Int32) -> Int { subjectsByID[id]?.count ?? 0 }

    func versions(with id: Int32, includingDeleted: Bool) -> [SubjectVersion] {
        subjects(with: id, includingDeleted: includingDeleted).flatMap { subject in
            self[subject].versions(includingDeleted: includingDeleted).filter { $0.id == id }
                .map { SubjectVersion(subject: subject, version: $0.version) }
        }
    }

    func isLive(_ id: Int32, in subject: SubjectName) -> Bool {
        self[subject].versions.contains { $0.id == id && !$0.deleted }
    }

    /// The IDs of the schemas that reference a version, in order.
    func referrers(of target: SubjectVersion, includingDeleted: Bool) -> [Int32] {
        (referrersByVersion[target] ?? [])
            .filter { !subjects(with: $0, includingDeleted: includingDeleted).isEmpty }.sorted()
    }

    /// Finds a version by its number, or the latest for nil.
    func version(
        _ number: Int32?,
        of subject: SubjectName,
        includingDeleted: Bool
    ) throws(RegistryError) -> SubjectRecord.Version {
        let versions = self[subject].versions(includingDeleted: includingDeleted)
        guard let latest = versions.last else { throw .subjectNotFound(subject) }
        guard let number else { return latest }
        guard let found = versions.first(where: { $0.version == number }) else {
            throw RegistryError(.versionNotFound, "Version \(number) not found.")
        }
        return found
    }

    // The settings in effect for a subject, or for the registry if that is nil.

    func compatibility(of subject: SubjectName?) -> CompatibilityLevel {
        settings(of: subject).compatibility ?? registry.settings.compatibility ?? .backward
    }

    func normalizes(_ subject: SubjectName?) -> Bool? {
        settings(of: subject).normalize ?? registry.settings.normalize
    }

    func validatesNewSchemas(_ subject: SubjectName?) -> Bool? {
        settings(of: subject).validateNewSchemas ?? registry.settings.validateNewSchemas
    }

    func mode(of subject: SubjectName?) -> RegistryMode {
        guard registry.settings.mode != .readOnlyOverride else { return .readOnlyOverride }
        return settings(of: subject).mode ?? registry.settings.mode ?? .readWrite
    }

    /// The settings that were made for a subject itself, or for the registry.
    func settings(of subject: SubjectName?) -> RegistrySettings {
        subject.map { self[$0].settings } ?? registry.settings
    }

    func requireWritable(_ subject: SubjectName?) throws(RegistryError) {
        guard [.readOnly, .readOnlyOverride].contains(mode(of: subject)) else { return }
        let name = subject.map { "Subject \($0)" } ?? "The registry"
        throw RegistryError(.notPermitted, "\(name) is in read-only mode")
    }
}

extension Dictionary {
    /// Removes a member of a key's set, and the key with the last one.
    fileprivate mutating func remove<Member>(_ member: Member, from key: Key)
    where Value == Set<Member> {
        self[key]?.remove(member)
        guard let members = self[key], members.capacity > 3 * members.count else { return }
        if members.isEmpty { release(key) } else { self[key] = Set(Array(members)) }
    }
}
