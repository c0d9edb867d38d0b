import MartletCLISupport
import MartletClient
import MartletHost
import MartletModel

/// Writes an archive to a registry in import mode, and continues past what the registry rejects.
struct SchemaImporter {
    /// Confluent's error code for deleting a version that is soft-deleted already.
    private static let alreadyDeleted = 40406
    private static let placeholderSubject = "__martlet_import_placeholder"

    let schemas: SchemaRegistryClient
    private(set) var imported: [SchemaArchive.Version] = []

    /// What was rejected, for the command's output; each has been printed as a warning.
    private(set) var skipped: [OutputValue] = []

    mutating func write(_ archive: SchemaArchive) async throws {
        try await register(archive.versionsInDependencyOrder)
        if let highest = archive.versions.map(\.id).max(), imported.allSatisfy({ $0.id < highest })
        {
            try await reserveIDs(through: highest)
        }
        // A version can be deleted only after those that reference it.
        for entry in imported.reversed() where entry.deleted == true {
            let reason = try await rejection {
                _ = try await $0.delete(entry.subject, version: entry.version)
            }
            if let reason { skip(entry, "it was registered but not deleted: \(reason)") }
        }
        for entry in archive.settings {
            let reason = try await rejection {
                try await $0.setConfig(entry.config, of: entry.subject)
            }
            guard let reason else { continue }
            Output.warn(
                "cannot import the settings of \(entry.subject ?? "the registry"): \(reason)"
            )
            skipped.append(["subject": .optional(entry.subject), "reason": .text(reason)])
        }
    }

    /// Says what stays after a failure.
    func progress(through archive: SchemaArchive) -> String {
        let last = imported.last.map { ", up to version \($0.version) of \($0.subject)" } ?? ""
        return "the import stopped after \(imported.count) of "
            + "\(Count.of(archive.versions.count, "version"))\(last); they stay registered, "
            + "and importing the same file again adds the other versions, deletions and settings"
    }

    private mutating func register(_ versions: [SchemaArchive.Version]) async throws {
        var missing: Set<ByteSlice> = []
        for entry in versions {
            let reason: String?
            // After a conflict, the reference would resolve to a different schema.
            if let other = entry.references?.first(where: { missing.contains($0.key) }) {
                reason =
                    "it references version \(other.version) of \(other.subject), which was skipped"
            } else {
                let message = SchemaMessage(
                    entry.definition,
                    id: entry.id,
                    version: entry.version,
                    metadata: entry.metadata
                )
                reason = try await rejection {
                    try await $0.register(message, under: entry.subject)
                }
            }
            if let reason {
                missing.insert(entry.key)
                skip(entry, reason)
            } else {
                imported.append(entry)
            }
            Progress.update("imported \(imported.count) of \(Count.of(versions.count, "version"))")
        }
    }

    /// Keeps new schemas from getting the IDs of skipped ones, which existing records carry.
    ///
    /// The registry assigns only IDs above all that it has ever held.
    private func reserveIDs(through id: Int32) async throws {
        let subject = Self.placeholderSubject
        let message = SchemaMessage(SchemaDefinition(.avro, #""null""#), id: id, version: 1)
        let reason = try await rejection { try await $0.register(message, under: subject) }
        if let reason {
            if (try? await schemas.schema(id: id)) != nil { return }
            return Output.warn("new schemas may get the IDs of the skipped ones: \(reason)")
        }
        _ = try await rejection { _ = try await $0.delete(subject, version: 1) }
        _ = try await schemas.delete(subject, version: 1, permanently: true)
    }

    /// Returns why the registry rejected a request, and throws for a failure that is not the request's.
    private func rejection(
        of request: (SchemaRegistryClient) async throws -> Void
    ) async throws -> String? {
        do {
            try await request(schemas)
            return nil
        } catch {
            guard let failure = error as? MartletError else { throw error }
            if failure.registryCode == Self.alreadyDeleted { return nil }
            guard failure.code == .invalidArgument else { throw error }
            return failure.message
        }
    }

    private mutating func skip(_ entry: SchemaArchive.Version, _ reason: String) {
        Output.warn(
            "cannot import version \(entry.version) of \(entry.subject), with ID \(entry.id): \(reason)"
        )
        skipped.append([
            "subject": .text(entry.subject), "version": .integer(entry.version),
            "id": .integer(entry.id), "reason": .text(reason),
        ])
    }
}
