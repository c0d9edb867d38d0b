import ArgumentParser
import MartletBackup
import MartletCLISupport
import MartletController
import MartletModel
import MartletNode
import MartletNodeRuntime
import MartletNodeSettings
import MartletRemote
import MartletResources

extension ObjectStoreCommand {
    /// The wrapping keys of the nodes that wrote the manifests.
    struct KeyOptions: ParsableArguments {
        @OptionGroup var key: WrappingKeyOptions

        @Option(help: ArgumentHelp("Another node's wrapping key. Repeatable.", valueName: "file"))
        var otherKeyFile: [String] = []

        func open() throws -> [WrappingKey] {
            let sources =
                [try key.source()].compactMap(\.self) + otherKeyFile.map(WrappingKeySource.file)
            return try sources.map { try WrappingKey($0, dataDirectory: nil) }
        }
    }

    struct Status: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "status",
            abstract: "List the tiered topics in a store, and count its unencrypted segments.",
            discussion:
                "It needs no running node, and exits with 1 for an unreadable manifest or an unused store. "
                + ObjectStoreOptions.localNodeHelp
        )

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Object store") var store: ObjectStoreOptions
        @OptionGroup(title: "Wrapping keys") var keys: KeyOptions

        func run() async throws {
            let catalog = try await store.use(isPatient: false, orLocalNode: true) {
                try await TieredCatalog($0, wrappingKeys: keys.open())
            }
            let (topics, problems) = (catalog.topics, catalog.problems.sorted())
            let unencrypted = await catalog.unencryptedCount()
            let listed = topics.map { topic -> OutputValue in
                [
                    "name": .text(topic.name), "source": .text(topic.source),
                    "partitions": .integer(topic.partitionCount),
                    "bytes": .integer(topic.byteCount),
                ]
            }
            let value: OutputValue = [
                "topics": .list(listed), "unencrypted_segments": .integer(unencrypted),
                "unreferenced_segments": .integer(catalog.unreferencedCount),
                "problems": .texts(problems),
            ]
            value.show(as: output.format) {
                let rows = topics.map {
                    [$0.name, "\($0.partitionCount)", "\($0.byteCount)", $0.source]
                }
                Table.show([["TOPIC", "PARTITIONS", "BYTES", "SOURCE"]] + rows)
                Output.message("segments in no manifest: \(catalog.unreferencedCount)")
                Output.message("segments not known to be encrypted: \(unencrypted)")
                for problem in problems { Output.warn(problem) }
            }
            guard problems.isEmpty else { throw ExitCode.failure }
        }
    }

    struct Recover: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "recover",
            abstract: "Create a topic from the objects of a tiered topic.",
            discussion: """
                Copies the committed records that were uploaded, at their offsets, and turns retention \
                off. The cluster that wrote them is not needed. If it is interrupted, run it again.
                """
        )

        @Argument(help: "The topic, as 'object-store status' lists it.")
        var topic: String

        @Option(
            name: .customLong("as"),
            help: ArgumentHelp("The new topic's name.", valueName: "name")
        )
        var newName: String?

        @Option(help: ArgumentHelp("The topic's source, or its beginning.", valueName: "source"))
        var from: String?

        @Option(
            help: ArgumentHelp("Overrides a topic setting. Repeatable.", valueName: "name=value")
        )
        var set: [SettingAssignment] = []

        @Flag(help: "Leave gaps where objects are missing or damaged.")
        var skipDamaged = false

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Object store") var store: ObjectStoreOptions
        @OptionGroup(title: "Wrapping keys") var keys: KeyOptions
        @OptionGroup(title: "Connection") var kafka: KafkaOptions

        func validate() throws {
            guard newName == nil, TenantName.split(topic) != nil else { return }
            throw ValidationError("a tenant's topic needs --as: it is created in your own tenant")
        }

        func run() async throws {
            try await store.use { store in
                let catalog = try await TieredCatalog(store, wrappingKeys: keys.open())
                for problem in catalog.problems.sorted() { Output.warn(problem) }
                let found = try select(in: catalog)
                try await kafka.withClient { client in
                    var recovery = TopicRecovery(
                        store: store,
                        topic: found,
                        client: client,
                        name: newName ?? topic,
                        skipsDamage: skipDamaged
                    )
                    try await recovery.run(overriding: set)
                    try report(recovery)
                }
            }
        }

        private func select(in catalog: TieredCatalog) throws(CommandFailure) -> TieredCatalog.Topic
        {
            let found = catalog.topics.filter {
                $0.name == topic && $0.source.hasPrefix(from ?? "")
            }
            guard let first = found.first else {
                throw CommandFailure(
                    failure: "cannot find the tiered topic \(topic)",
                    cause: "no readable manifest has this name"
                        + (from == nil ? "" : " and source"),
                    fix: "list the topics: martlet object-store status"
                )
            }
            if found.count == 1, from != nil || catalog.problems.isEmpty { return first }
            throw CommandFailure(
                failure: "\(topic) may be one of several topics",
                cause: "the readable sources are \(found.map(\.source).joined(separator: ", "))",
                fix: "choose one with --from"
            )
        }

        private func report(_ recovery: TopicRecovery) throws(CommandFailure) {
            let partitions = recovery.recovered.map { index, start, end -> OutputValue in
                ["partition": .integer(index), "start": .number(start), "end": .number(end)]
            }
            let rows = recovery.recovered.map { ["\($0.partition)", "\($0.start)", "\($0.end)"] }
            let value: OutputValue = [
                "name": .text(recovery.name), "partitions": .list(partitions),
                "problems": .texts(recovery.problems),
            ]
            output.show(value, table: [["PARTITION", "START", "END"]] + rows)
            Output.note(
                "later records were not in the store; retention is off unless --set gave it"
            )
            for problem in recovery.problems { Output.warn(problem) }
            guard !recovery.problems.isEmpty else { return }
            throw CommandFailure(
                failure: "topic \(recovery.name) "
                    + (skipDamaged ? "has gaps" : "is incomplete and read-only"),
                cause: "some of its objects cannot be read",
                fix: skipDamaged
                    ? "if you can restore them, recover it again under another name"
                    : "restore them and run the command again, or add --skip-damaged"
            )
        }
    }

    struct Release: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "release",
            abstract: "Give up the tiered records from before a forced recovery or a rollback.",
            discussion: """
                Deletes the manifests of a former history. The cluster then deletes the segments that \
                only they referenced, after the grace period.
                """
        )

        @Argument(
            help: "NAMESPACE/HISTORY: the first two parts of a source in 'object-store status'."
        )
        var history: String

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Object store") var store: ObjectStoreOptions

        func run() async throws {
            let parts = history.split(separator: "/").map(String.init)
            guard parts.count == 2 else { throw ValidationError("expected NAMESPACE/HISTORY") }
            let keys = RemoteKeys(namespace: parts[0])
            try await store.use { store in
                let listing = try await ManifestListing(keys, in: store)
                let released = listing.entries.filter { $0.name.history == parts[1] }.map(\.key)
                let isKnown = !released.isEmpty || listing.recordedHistories.contains(parts[1])
                guard isKnown, listing.isFormer(parts[1]) else {
                    throw CommandFailure(
                        failure: "\(history) is not a former history",
                        cause: isKnown ? "no other has a newer manifest" : "it has no manifest",
                        fix: "list the sources: martlet object-store status"
                    )
                }
                var plan = LossPlan(
                    "release \(history)",
                    effects: [
                        "the tiered records that only \(history) has are deleted after the grace period"
                    ]
                )
                let missing = listing.missing.filter { keys.manifestName($0)?.history != parts[1] }
                if let key = (missing + listing.damagedInventories).first {
                    plan.add(
                        .unknown,
                        "incomplete-store",
                        "\(key) is missing or damaged, so \(history) may be the only history left",
                        fix: "check the store and its mounts"
                    )
                }
                let isDryRun = try !confirmation.approve(plan)
                if !isDryRun {
                    let marker = keys.releaseMarker(of: parts[1])
                    try await store.put(marker, RemoteKeys.markerContent)
                    try await store.delete(all: Array(released))
                }
                output.show(
                    ["manifests": .integer(released.count), "released": .flag(!isDryRun)],
                    message: "\(isDryRun ? "would delete" : "deleted") \(released.count) manifests"
                )
            }
        }
    }

    struct Adopt: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "adopt",
            abstract: "Let a cluster whose store is lost for good continue with this one.",
            discussion: "The nodes' warning 'tiering is paused' gives the arguments."
        )

        @Argument(help: "The cluster's namespace.")
        var namespace: String

        @Argument(help: "The ID of the lost store, if it had one.")
        var id: String?

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Object store") var store: ObjectStoreOptions

        func validate() throws {
            for name in [namespace, id ?? namespace]
            where name.count != 32 || !name.allSatisfy({ "0123456789abcdef".contains($0) }) {
                throw ValidationError("a namespace and an ID have 32 lowercase hexadecimal digits")
            }
        }

        func run() async throws {
            let keys = RemoteKeys(namespace: namespace)
            let key = id.map(keys.identity) ?? keys.marker(of: NodeID(0))
            try await store.use { store in
                var plan = LossPlan(
                    "adopt \(store.location)",
                    effects: ["tiered records that \(store.location) lacks stay unreadable"]
                )
                if case .missing(let point) = try MountTable.verdict(at: store.location) {
                    plan.add(
                        .unknown,
                        "incomplete-store",
                        "nothing is mounted at \(point), so the store may not be lost",
                        fix: "mount it"
                    )
                }
                let isApproved = try confirmation.approve(plan)
                if isApproved { try await store.put(key, RemoteKeys.markerContent) }
                output.show(
                    ["location": .text(store.location), "namespace": .text(namespace)],
                    message:
                        "the cluster \(isApproved ? "now accepts" : "would accept") \(store.location)"
                )
            }
        }
    }
}

extension ObjectStoreOptions {
    func use<Value>(
        isPatient: Bool = true,
        orLocalNode: Bool = false,
        _ body: (any ObjectStore) async throws -> Value
    ) async throws -> Value {
        do {
            return try await StorePatience.inCommand(if: isPatient) {
                try await body(try open(orLocalNode: orLocalNode))
            }
        } catch let error as ObjectStoreError {
            throw CommandFailure(CLIError(error))
        }
    }
}
