import ArgumentParser
import FoundationEssentials
import MartletCLISupport
import MartletNode
import MartletNodeSettings
import MartletRemote
import Synchronization

/// The `--object-store…` settings of a node, for commands that open a store themselves.
struct ObjectStoreOptions: ParsableArguments {
    static let localNodeHelp =
        "Without a store, it uses the one in the local node's settings: MARTLET_CONFIG, or else \(FilePath.installedSettings)."

    @Option(
        help: ArgumentHelp(
            "A directory, \(ObjectStoreSettings.bucketForms). By default MARTLET_OBJECT_STORE.",
            valueName: "location"
        )
    )
    var objectStore: String?

    @Option(help: ArgumentHelp(setting: .objectStoreEndpoint))
    var objectStoreEndpoint: String?

    @Option(help: ArgumentHelp(setting: .objectStoreRegion))
    var objectStoreRegion: String?

    @Option(help: ArgumentHelp(setting: .objectStoreAddressing))
    var objectStoreAddressing: String?

    @Option(help: ArgumentHelp(setting: .objectStoreCA), completion: .file())
    var objectStoreCaFile: String?

    @Option(help: ArgumentHelp(setting: .objectStoreCredentials), completion: .file())
    var objectStoreCredentialsFile: String?

    @Option(help: ArgumentHelp(setting: .objectStoreAuth))
    var objectStoreAuth: String?

    /// Returns nil if neither a flag nor a variable names a store.
    func settings() throws(CLIError) -> ObjectStoreSettings? {
        let values = [
            ("", objectStore), ("-endpoint", objectStoreEndpoint), ("-region", objectStoreRegion),
            ("-addressing", objectStoreAddressing), ("-ca-file", objectStoreCaFile),
            ("-credentials-file", objectStoreCredentialsFile), ("-auth", objectStoreAuth),
        ]
        return try ObjectStoreSettings(
            flags: values.compactMap { name, value in value.map { "--object-store\(name)=\($0)" } },
            environment: ProcessInfo.processInfo.environment
        )
    }

    /// `orLocalNode` is only for commands that change no existing object, since the user names no store.
    func open(orLocalNode: Bool = false) throws(CLIError) -> any ObjectStore {
        if let settings = try settings() { return try settings.open() }
        if orLocalNode, let store = try Self.openLocalNodeStore() { return store }
        throw CLIError(
            failure: "no object store is given",
            cause: "neither --object-store nor MARTLET_OBJECT_STORE is set"
                + (orLocalNode ? ", and no local node's settings name one" : ""),
            fix: "--object-store s3://BUCKET/PREFIX, or --object-store DIRECTORY"
        )
    }

    private static func openLocalNodeStore() throws(CLIError) -> (any ObjectStore)? {
        let environment = ProcessInfo.processInfo.environment
        var path: String = environment["MARTLET_CONFIG"] ?? ""
        if path.isEmpty {
            path = FilePath.installedSettings
            guard try TextFile.isReachable(path) else { return nil }
        }
        let settings = try Settings(flags: ["--config", path], environment: environment)
        let location: ObjectStoreSettings = try settings.nodeConfiguration().objectStore
        // Under sudo, a check would leave a folder of root's in the node's data directory.
        if case .embedded = location { return nil }
        let store = try location.open()
        Output.note("using \(store.location), the object store in \(path)")
        return store
    }
}

extension StorePatience {
    /// Runs a long command, which says once why it waits.
    static func inCommand<Value>(
        if isPatient: Bool = true,
        _ body: () async throws -> Value
    ) async rethrows -> Value {
        guard isPatient else { return try await body() }
        let hasWarned: Atomic<Bool> = Atomic(false)
        return try await run(
            onWait: {
                guard !hasWarned.exchange(true, ordering: .relaxed) else { return }
                Output.warn("retrying for some minutes, because \($0.message)")
            },
            body
        )
    }
}

extension ArgumentHelp {
    init(setting: Setting) { self.init(setting.help, valueName: setting.valueName) }
}
