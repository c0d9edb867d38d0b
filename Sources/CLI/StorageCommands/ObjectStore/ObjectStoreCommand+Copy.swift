import ArgumentParser
import MartletCLISupport
import MartletNodeRuntime
import MartletRemote

extension ObjectStoreCommand {
    struct Copy: AsyncParsableCommand {
        enum Folder: String, CaseIterable, ExpressibleByArgument { case tiered, backups }

        static let configuration = CommandConfiguration(
            commandName: "copy",
            abstract: "Copy tiered records and backups from a directory to another store.",
            discussion: """
                It deletes nothing, and resumes if you run it again. Stop a node that still writes to \
                the directory first; in a cluster of several nodes, none writes to its default store.

                Example:
                  martlet object-store copy /var/lib/martlet/objects --object-store s3://records/prod
                """
        )

        @Argument(help: "The store to copy, such as 'objects' in a data directory.")
        var directory: String

        @Option(help: "Copy only this part.")
        var only: Folder?

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Destination") var store: ObjectStoreOptions

        func run() async throws { try await Interruption.cancelling(copy) }

        private func copy() async throws {
            try await store.use { target in
                let copier = StoreCopier(source: DirectoryStore(root: directory), target: target)
                let prefixes = (only.map { [$0] } ?? Folder.allCases).map { "\($0.rawValue)/" }
                let objects = try await copier.list(prefixes)
                guard !objects.isEmpty else {
                    throw CommandFailure(
                        failure: "nothing was copied",
                        cause:
                            "\(directory) has no objects in \(prefixes.joined(separator: " or "))",
                        fix: "check the path and its mount; the default store is DATA_DIR/objects"
                    )
                }
                let count = try await Progress.during("copying \(objects.count) objects") {
                    try await copier.copy(objects)
                }
                guard
                    try await Set(copier.list(prefixes).map(\.key)).isSubset(of: objects.map(\.key))
                else {
                    throw CommandFailure(
                        failure: "the copy is incomplete",
                        cause: "a node is still writing to \(directory)",
                        fix: "stop that node, and run this command again"
                    )
                }
                output.show(
                    ["objects": .integer(objects.count), "copied": .integer(count)],
                    message:
                        "\(target.location) has all \(objects.count) objects; \(count) were copied now"
                )
            }
        }
    }
}

/// Copies objects in an order in which an interrupted copy never passes for a complete store or backup.
private struct StoreCopier {
    private enum Stage {
        case data, manifests, indexes, identity

        /// Nil for the records of a node's jobs and for probes, which are not copied.
        init?(_ key: String) {
            switch key.split(separator: "/").dropFirst(key.hasPrefix("tiered/") ? 2 : 1).first {
            case "leases", "jobs", "unfinished", "probe": return nil
            case "partitions", "data": self = .data
            case "manifests": self = .manifests
            case "stores", "nodes": self = .identity
            default: self = .indexes
            }
        }
    }

    let source: any ObjectStore
    let target: any ObjectStore

    func list(_ prefixes: [String]) async throws -> [ObjectInfo] {
        var objects: [ObjectInfo] = []
        for prefix in prefixes {
            try await source.forEachObject(prefix: prefix) {
                if Stage($0.key) != nil { objects.append($0) }
            }
        }
        return objects
    }

    /// Returns the number of objects that the target lacked.
    func copy(_ objects: [ObjectInfo]) async throws -> Int {
        var count = 0
        for object in objects where Stage(object.key) == .data {
            try await checkEarlierCopy(of: object)
        }
        // A backup job in the target may collect data before its manifest arrives, so that is checked twice.
        for stage in [Stage.data, .manifests, .data, .indexes, .identity] {
            if stage == .indexes { try await keepManifestTimes(of: objects) }
            for object in objects where Stage(object.key) == stage {
                // Only data never changes, so only there does another size mean a truncated copy.
                if let found = try await target.head(object.key),
                    found.size == object.size || stage != .data
                {
                    continue
                }
                _ = try await target.upload(object.key) { writer in
                    try await source.download(object.key) { try await writer.write($0) }
                }
                count += 1
            }
        }
        return count
    }

    /// Either side may be the damaged one, so neither is overwritten.
    private func checkEarlierCopy(of object: ObjectInfo) async throws {
        guard let copy = try await target.head(object.key), copy.size == object.size,
            try await target.digest(of: copy) != source.digest(of: object)
        else { return }
        throw CommandFailure(
            failure: "nothing was copied",
            cause: "\(target.location) has \(object.key) with other contents",
            fix: "move the damaged one of the two out of its store, and run this command again"
        )
    }

    private func keepManifestTimes(of objects: [ObjectInfo]) async throws {
        let paths = objects.map { $0.key.split(separator: "/") }
        for namespace in Set(paths.filter { $0[0] == "tiered" && $0.count > 2 }.map { $0[1] }) {
            let listing = try await ManifestListing(
                RemoteKeys(namespace: String(namespace)),
                in: source
            )
            if try await target.head(listing.timesKey) == nil {
                try await listing.saveTimes(in: target)
            }
        }
    }
}
