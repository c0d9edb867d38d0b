import ArgumentParser
import MartletCLISupport
import MartletModel
import MartletNode
import MartletNodeRuntime
import MartletNodeSettings
import MartletRemote
import MartletResources

extension ObjectStoreCommand {
    struct Rewrap: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rewrap",
            abstract:
                "Encrypt tiered manifests under another wrapping key; no segment is rewritten.",
            discussion: """
                This includes deleted topics and former histories, which no node rewrites. The \
                --encryption-* options name the old key. Without a --new-* option, the new one is the \
                latest version of the same Vault key.
                """
        )

        @Argument(help: "The clusters' namespaces; by default all in the store.")
        var namespaces: [String] = []

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Object store") var store: ObjectStoreOptions
        @OptionGroup var keys: RewrapOptions

        func run() async throws {
            let sources = try keys.sources()
            let old = try WrappingKey(sources.old, dataDirectory: nil)
            let new = try WrappingKey(sources.new ?? sources.old, dataDirectory: nil)
            var rewrapper = ManifestRewrapper(
                wrappingKeys: [old, new],
                key: try await new.makeManifestKey()
            )
            try await store.use { store in
                let selected = try await select(in: store)
                let plan = LossPlan(
                    "rewrap the manifests in \(store.location)",
                    effects: selected.map { "the old key no longer opens the manifests of \($0)" }
                )
                rewrapper.isDryRun = try !confirmation.approve(plan)
                for namespace in selected {
                    try await rewrapper.run(RemoteKeys(namespace: namespace), in: store)
                }
            }
            output.show(
                ["rewrapped": .integer(rewrapper.count), "problems": .texts(rewrapper.problems)],
                message: (rewrapper.isDryRun ? "would rewrap " : "rewrapped ")
                    + Count.of(rewrapper.count, "manifest")
            )
            guard !rewrapper.problems.isEmpty else { return }
            for problem in rewrapper.problems { Output.warn(problem) }
            throw CommandFailure(
                failure: "\(Count.of(rewrapper.problems.count, "manifest")) could not be rewrapped",
                cause: "the warnings give the reasons",
                fix: "keep their keys, or repeat the command with each of those keys"
            )
        }

        /// Finding nothing is an error, because success tells the operator to discard the old key.
        private func select(in store: any ObjectStore) async throws -> [String] {
            var found: Set<String> = []
            try await store.forEachObject(prefix: "tiered/") { object in
                found.insert(String(object.key.split(separator: "/").dropFirst().first ?? ""))
            }
            guard !found.isEmpty, found.isSuperset(of: namespaces) else {
                throw CommandFailure(
                    failure: "nothing was rewrapped",
                    cause: "\(store.location) has no tiered objects"
                        + (found.isEmpty ? "" : " in a given namespace"),
                    fix: "check the store and its sources: martlet object-store status"
                )
            }
            return namespaces.isEmpty ? found.sorted() : namespaces
        }
    }
}

/// Replaces encrypted manifests in place, each atomically, so that a run can be repeated.
private struct ManifestRewrapper {
    let wrappingKeys: [WrappingKey]
    let key: ManifestKey
    var secrets: [ByteSlice: ByteSlice] = [:]
    var isDryRun = false
    var count = 0
    var problems: [String] = []

    mutating func run(_ keys: RemoteKeys, in store: any ObjectStore) async throws {
        let listing = try await ManifestListing(keys, in: store)
        problems += listing.missing.map { "\($0) is missing: check the store's mounts" }
        problems += listing.damagedInventories.map {
            "\($0) is damaged, so manifests may be missing: check the store's mounts, then delete it"
        }
        if !isDryRun { try await listing.saveTimes(in: store) }
        for entry in listing.entries {
            do {
                try await rewrap(entry.key, in: store)
            } catch let error as ObjectStoreError {
                // A running leader replaces its manifests.
                guard error.kind == .notFound else { throw error }
            } catch let error as CLIError {
                problems.append("\(entry.key): \(error.failure): \(error.cause)")
            } catch {
                problems.append("\(entry.key) is damaged: \(error)")
            }
        }
    }

    private mutating func rewrap(_ name: String, in store: any ObjectStore) async throws {
        let stored = try StoredManifest(try await store.get(name))
        guard let wrapped = stored.wrappedKey else { return }
        if secrets[wrapped] == nil {
            secrets[wrapped] = try await wrappingKeys.unwrapManifestKey(wrapped)
        }
        let salt: [UInt8] = (0..<16).map { _ in .random(in: 0...255) }
        let manifest = try stored.open(secret: secrets[wrapped])
        if !isDryRun {
            try await store.put(name, manifest.encoded(key: key, salt: ByteSlice(salt)))
        }
        count += 1
    }
}
