import ArgumentParser
import FoundationEssentials
import MartletCLISupport
import MartletNode
import MartletNodeSettings
import MartletRemote
import Synchronization

/// The `--object-store…` settings of a node, for commands that open a store themselves.
struct ObjectStoreOptions: ParsableArguments {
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

    func open() throws(CLIError) -> any ObjectStore {
        guard let settings = try settings() else {
            throw CLIError(
                failure: "no object store is given",
                cause: "neither --object-store nor MARTLET_OBJECT_STORE is set",
                fix: "--object-store s3://BUCKET/PREFIX, or --object-store DIRECTORY"
            )
        }
        return try settings.open()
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
