import MartletCLISupport
import MartletNode
import ArgumentParser
import MartletAdminClient
import MartletBackup
import MartletBackupService
import MartletNodeSettings
import MartletObjectStorage

// The subcommands that need only the object store.
extension BackupCommand {
    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "List the finished backups of a cluster or in an object store, oldest first.",
            discussion:
                "Without an object store, it asks the cluster of --endpoints or the context."
        )

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Object store") var store: ObjectStoreOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        private var namesCluster: Bool {
            !http.endpoints.isEmpty || http.shared.context?.isEmpty == false
        }

        func validate() throws {
            if namesCluster, store.objectStore != nil {
                throw ValidationError(
                    "--object-store cannot be combined with --endpoints or --context."
                )
            }
        }

        func run() async throws {
            if try namesCluster || store.settings() == nil,
                try http.shared.settings(for: .http, endpoints: http.endpoints).origin != .builtIn
            {
                return try await http.withClient { show(try await $0.backups()) }
            }
            let (summaries, unreadable) = try await store.withBackups {
                try await $0.summaries(of: $0.recordedIDs(), reportsMissing: true)
            }
            let header = [
                "ID", "CREATED", "CLUSTER", "KIND", "KEY", "KEYSPACES", "TOPICS", "BYTES", "NEW",
                "IDENTITY",
            ]
            output.show(.list(summaries.map(\.output)), table: [header] + summaries.map(\.row))
            for backup in summaries { Self.noteOmitted(backup.omitted ?? 0, from: backup.id) }
            for backup in unreadable { Output.warn("\(backup.error)") }
        }

        private func show(_ backups: [ListedBackup]) {
            var rows = [
                ["ID", "CREATED", "CLUSTER", "KIND", "KEYSPACES", "TOPICS", "BYTES", "NEW"]
            ]
            var values: [OutputValue] = []
            for backup in backups {
                if let error = backup.error { Output.warn("\(error)") }
                guard let details = backup.details else { continue }
                let created = UTCTime.text(details.createdMs)
                let kind = details.scheduled ? "scheduled" : "manual"
                let names: [String] = [backup.id, created, details.own ? "this" : "other", kind]
                let numbers = [
                    details.keyspaces, details.topics, details.bytes, details.uploadedBytes,
                ]
                rows.append(names + numbers.map(\.description))
                values.append([
                    "id": .text(backup.id), "created": .text(created), "own": .flag(details.own),
                    "scheduled": .flag(details.scheduled), "encrypted": .flag(details.encrypted),
                    "keyspaces": .integer(details.keyspaces), "topics": .integer(details.topics),
                    "bytes": .integer(details.bytes), "omitted": .integer(details.omitted),
                    "uploaded_bytes": .integer(details.uploadedBytes),
                ])
                Self.noteOmitted(details.omitted, from: backup.id)
            }
            output.show(.list(values), table: rows)
        }

        private static func noteOmitted(_ count: Int, from id: String) {
            guard count > 0 else { return }
            Output.note("backup \(id) leaves out \(Count.of(count, "unfinished resource"))")
        }
    }

    struct Verify: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Download a backup and check every object.",
            discussion:
                "With the wrapping key, it also checks that an encrypted backup can be decrypted."
        )

        @Argument(help: "The backup's ID.")
        var id: String

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Object store") var store: ObjectStoreOptions
        @OptionGroup(title: "Encryption") var encryption: WrappingKeyOptions

        func run() async throws {
            let source = try encryption.source()
            let (manifest, catalog) = try await store.withBackups { repository in
                let wrapper = try source.map { try BackupKeyWrapper($0) }
                let reader = try await BackupReader(id, in: repository, wrapper: wrapper)
                try await Progress.during("verifying \(id)") { try await reader.verify() }
                return (reader.manifest, reader.isUnlocked ? try await reader.catalog() : nil)
            }
            let resources = catalog?.tenants.flatMap(\.resources)
            output.show(
                manifest.summary.output.appending([
                    .init(name: "objects", value: .integer(manifest.objectCount)),
                    .init(name: "resources", value: resources.map(OutputValue.texts) ?? .null),
                ]),
                message: "backup \(id) is intact: \(Count.of(manifest.objectCount, "object")), "
                    + "\(manifest.summary.bytes) bytes"
            )
            for resource in catalog?.tenants.flatMap({ $0.omitted ?? [] }) ?? [] {
                Output.note("\(resource) is left out, because its restore or import was unfinished")
            }
            if catalog == nil {
                Output.note(
                    "only checksums were verified; add the --encryption-* options to test the key"
                )
            }
        }
    }

    struct Adopt: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Let a cluster whose backup store is lost for good continue with this one."
        )

        @Argument(help: "The lost store's identity, from the error of a backup.")
        var identity: String

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Object store") var store: ObjectStoreOptions

        func validate() throws {
            guard identity.count != 16 || !BackupSummary.isValidID(identity) else { return }
            throw ValidationError("a store's identity has 16 lowercase hexadecimal digits")
        }

        func run() async throws {
            try await store.withBackups { repository in
                try await repository.addIdentity(identity)
                output.show(
                    ["location": .text(repository.location), "identity": .text(identity)],
                    message: "\(repository.location) now has the identity \(identity)"
                )
            }
        }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Delete a backup, and the data that no other backup shares."
        )

        @Argument(help: "The backup's ID.")
        var id: String

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Object store") var store: ObjectStoreOptions

        func run() async throws {
            guard !confirmation.dryRun else {
                _ = try await store.withBackups { try await $0.manifest(id) }
                let value: OutputValue = ["id": .text(id), "dry_run": .flag(true)]
                return output.show(value, message: "would delete backup \(id)")
            }
            try confirmation.ask("Permanently delete backup \(id)?")
            let freed = try await store.withBackups { (repository) -> Int? in
                // An interrupted backup has uploads, but no manifest.
                if try await !repository.contains(id),
                    let freed = try await repository.discardUploads(of: id), freed > 0
                {
                    return freed
                }
                return try await repository.delete([id])
            }
            output.show(
                ["id": .text(id), "freed_bytes": .integer(freed ?? 0)],
                message: "deleted backup \(id), and freed \(freed ?? 0) bytes"
            )
            if freed == nil {
                Output.note("a backup or restore is running; the next deletion frees the space")
            }
        }
    }
}

extension ObjectStoreOptions {
    /// Runs `body` with the store's backups, converting its errors to messages and exit codes.
    func withBackups<Value>(
        _ body: (BackupRepository) async throws -> Value
    ) async throws -> Value {
        let repository = BackupRepository(try open())
        do {
            return try await body(repository)
        } catch {
            let kind = (error as? ObjectStoreError)?.kind
            let code: ExitCode =
                kind == .unavailable ? .unavailable : kind == .accessDenied ? .denied : .failure
            let explained = BackupError(error)
            throw CommandFailure(
                code,
                failure: explained.failure,
                cause: explained.cause,
                fix: explained.fix
            )
        }
    }
}

extension BackupCatalog.Tenant {
    fileprivate var resources: [String] {
        let keyspaces: [String] = keyspaces.map { "keyspace \(qualify($0.name))" }
        let topics: [String] = topics.map { "topic \(qualify($0.name))" }
        return ["tenant \(name)"] + keyspaces + topics
    }
}

extension BackupSummary {
    fileprivate var row: [String] {
        let kind = isScheduled ? "scheduled" : "manual"
        let numbers: [String] = [keyspaces, topics, bytes, uploadedBytes].map { "\($0)" }
        let names: [String] = [id, UTCTime.text(created), cluster, kind, key?.wrappingKey ?? "-"]
        return names + numbers + [String(identity?.prefix(8) ?? "-")]
    }

    fileprivate var output: OutputValue {
        [
            "id": .text(id), "created": .text(UTCTime.text(created)), "cluster": .text(cluster),
            "scheduled": .flag(isScheduled), "wrapping_key": .optional(key?.wrappingKey),
            "tenants": .integer(tenants), "keyspaces": .integer(keyspaces),
            "topics": .integer(topics),
            "bytes": .integer(bytes), "uploaded_bytes": .integer(uploadedBytes),
            "identity": .optional(identity), "omitted": .integer(omitted ?? 0),
        ]
    }
}
