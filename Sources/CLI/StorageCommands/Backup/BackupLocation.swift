import ArgumentParser
import MartletBackup
import MartletCLISupport
import MartletNode
import MartletNodeSettings

/// The options of a command that reaches backups through a cluster, or directly in their store.
struct BackupLocation: ParsableArguments {
    static let discussion =
        "Without an object store, it asks the cluster of --endpoints or the context."

    @OptionGroup(title: "Object store") var store: ObjectStoreOptions
    @OptionGroup(title: "Connection") var http: HTTPOptions

    private var namesCluster: Bool {
        !http.endpoints.isEmpty || http.shared.context?.isEmpty == false
    }

    func validate() throws {
        guard namesCluster, store.objectStore != nil else { return }
        throw ValidationError("--object-store cannot be combined with --endpoints or --context.")
    }

    func isCluster() throws -> Bool { try namesCluster || store.settings() == nil }
}

/// The arguments of a command that reads one backup.
struct NamedBackup: ParsableArguments {
    @Argument(help: "The backup's ID, or 'latest'.")
    var id: String

    @OptionGroup var location: BackupLocation
    @OptionGroup(title: "Encryption") var encryption: WrappingKeyOptions

    func isInCluster() throws -> Bool {
        guard try location.isCluster() else { return false }
        guard try encryption.source() == nil else {
            throw ValidationError("a node uses its own key; to test another, add --object-store.")
        }
        return true
    }

    /// Opens the backup directly in its store.
    func read<Value>(_ body: (BackupReader) async throws -> Value) async throws -> Value {
        let source = try encryption.source()
        return try await location.store.withBackups { repository in
            let wrapper = try source.map { try BackupKeyWrapper($0) }
            let found = try await repository.resolve(
                RestoreRequest(backup: id),
                for: nil,
                keys: wrapper
            )
            return try await body(BackupReader(found, in: repository, wrapper: wrapper))
        }
    }
}
