import ArgumentParser
import MartletAdminClient
import MartletBackup
import MartletCLISupport
import MartletNode
import MartletNodeSettings
import MartletRemote
import MartletResources
import MartletServices
import Synchronization

// The subcommands that can work without a cluster.
extension BackupCommand {
    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the finished backups of a cluster or in an object store, oldest first.",
            discussion: BackupLocation.discussion
        )

        @OptionGroup var output: OutputOptions
        @OptionGroup var location: BackupLocation

        func run() async throws {
            if try location.isCluster() {
                return try await location.http.withClient { show(try await $0.backups()) }
            }
            let (summaries, unreadable) = try await location.store.withBackups {
                try await $0.summaries(of: $0.recordedIDs(), reportsMissing: true)
            }
            let header = [
                "ID", "CREATED", "CLUSTER", "KIND", "KEY", "KEYSPACES", "TOPICS", "BYTES", "NEW",
                "IDENTITY",
            ]
            output.show(.list(summaries.map(\.output)), table: [header] + summaries.map(\.row))
            for backup in summaries {
                Self.noteOmitted(
                    backup.omitted ?? 0,
                    backup.unavailable?.count ?? 0,
                    from: backup.id
                )
            }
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
                    "unavailable": .integer(details.unavailable),
                ])
                Self.noteOmitted(details.omitted, details.unavailable, from: backup.id)
            }
            output.show(.list(values), table: rows)
        }

        private static func noteOmitted(_ omitted: Int, _ unavailable: Int, from id: String) {
            if unavailable > 0 {
                Output.warn(
                    "backup \(id) is incomplete: it lacks \(Count.of(unavailable, "resource"))"
                )
            }
            let count = omitted - unavailable
            guard count > 0 else { return }
            Output.note("backup \(id) leaves out \(Count.of(count, "unfinished resource"))")
        }
    }

    struct Show: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "show",
            abstract:
                "List the tenants, topics and keyspaces in a backup, and those that it lacks.",
            discussion: BackupLocation.discussion
        )

        @OptionGroup var backup: NamedBackup
        @OptionGroup var output: OutputOptions

        func run() async throws {
            guard try backup.isInCluster() else {
                return show(try await backup.read(BackupContents.init))
            }
            try await backup.location.http.withClient {
                show(try await $0.contents(ofBackup: backup.id))
            }
        }

        private func show(_ contents: BackupContents) {
            let created = UTCTime.text(contents.createdMs)
            if output.format == .table { Output.note("backup \(contents.id), taken at \(created)") }
            output.show(
                [
                    "id": .text(contents.id), "created": .text(created),
                    "items": .list(contents.items.map(\.output)),
                ],
                table: [["KIND", "NAME", "BYTES", "PARTITIONS", "GROUPS", "LEFT OUT"]]
                    + contents.items.map(\.row)
            )
        }
    }

    struct Verify: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "verify",
            abstract: "Download a backup and check every object.",
            discussion:
                "With the wrapping key, it also checks that an encrypted backup can be decrypted."
        )

        @OptionGroup var backup: NamedBackup
        @OptionGroup var output: OutputOptions

        func run() async throws {
            guard try backup.isInCluster() else {
                return try await StorePatience.inCommand { try await backup.read(verify) }
            }
            try await backup.location.http.withClient { client in
                let job = try await client.wait(client.startVerification(of: backup.id))
                try job.check()
                let bytes = job.totalBytes ?? 0
                output.show(
                    [
                        "id": .text(job.backup), "bytes": .integer(bytes),
                        "resources": .texts(job.resources), "notes": .texts(job.notes),
                    ],
                    message: "backup \(job.backup) is intact: \(bytes) bytes"
                )
            }
        }

        private func verify(_ reader: BackupReader) async throws {
            let (manifest, id) = (reader.manifest, reader.manifest.summary.id)
            let done = Atomic(0)
            try await Progress.during("verifying \(id)") {
                try await reader.verify {
                    let bytes = done.add($0, ordering: .relaxed).newValue
                    Progress.update(
                        "verifying \(id): \(bytes >> 20) of \(manifest.summary.bytes >> 20) MiB"
                    )
                }
            }
            let catalog = reader.isUnlocked ? try await reader.catalog() : nil
            let resources = catalog?.resources
            output.show(
                manifest.summary.output.appending([
                    .init(name: "objects", value: .integer(manifest.objectCount)),
                    .init(name: "resources", value: resources.map(OutputValue.texts) ?? .null),
                ]),
                message: "backup \(id) is intact: \(Count.of(manifest.objectCount, "object")), "
                    + "\(manifest.summary.bytes) bytes"
            )
            for note in catalog?.tenants.flatMap(\.omissions) ?? [] { Output.note(note) }
            if catalog == nil {
                Output.note(
                    "only checksums were verified; add the --encryption-* options to test the key"
                )
            }
        }
    }

    struct Adopt: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "adopt",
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
            commandName: "delete",
            abstract: "Delete a backup, and the data that no other backup shares.",
            discussion: BackupLocation.discussion + " A cluster deletes only its own."
        )

        @Argument(help: "The backup's ID.")
        var id: String

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup var location: BackupLocation

        func validate() throws {
            // A retry would delete another backup.
            guard id == "latest" else { return }
            throw ValidationError("A deletion needs the backup's ID, which 'backup list' shows.")
        }

        func run() async throws {
            guard try location.isCluster() else { return try await delete(in: location.store) }
            try await location.http.withClient { client in
                guard try approve(await client.planDeletion(ofBackup: id)) else { return }
                try await client.delete(.backup(id), accepting: confirmation.acceptedRisks)
                output.show(["id": .text(id)], message: "deleted backup \(id)")
            }
        }

        private func approve(_ plan: LossPlan) throws -> Bool {
            if try confirmation.approve(plan) { return true }
            output.show(
                ["id": .text(id), "dry_run": .flag(true)],
                message: "would delete backup \(id)"
            )
            return false
        }

        private func delete(in store: ObjectStoreOptions) async throws {
            guard
                try approve(
                    await store.withBackups(isPatient: true) { try await $0.planDeletion(of: id) }
                )
            else {
                return
            }
            let freed: Int? = try await store.withBackups(isPatient: true) {
                try await $0.deleteOrDiscard(id)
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
        isPatient: Bool = false,
        _ body: (BackupRepository) async throws -> Value
    ) async throws -> Value {
        let repository = BackupRepository(try open())
        do {
            return try await StorePatience.inCommand(if: isPatient) { try await body(repository) }
        } catch {
            let kind = (error as? ObjectStoreError)?.kind
            let code: ExitCode =
                kind == .unavailable ? .unavailable : kind == .accessDenied ? .denied : .failure
            throw CommandFailure(CLIError(ofJob: error), code)
        }
    }
}

extension BackupContents.Item {
    fileprivate var row: [String] {
        let numbers: [String] = [bytes, partitions, groups].map { $0?.description ?? "-" }
        return [kind, name] + numbers + [omitted ?? "-"]
    }

    fileprivate var output: OutputValue {
        let number = { (value: Int?) -> OutputValue in value.map { .integer($0) } ?? .null }
        return [
            "kind": .text(kind), "name": .text(name), "bytes": number(bytes),
            "partitions": number(partitions),
            "groups": number(groups), "omitted": .optional(omitted),
        ]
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
            "unavailable": .integer(unavailable?.count ?? 0),
        ]
    }
}
