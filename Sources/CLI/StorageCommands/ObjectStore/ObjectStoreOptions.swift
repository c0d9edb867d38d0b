import MartletNode
import ArgumentParser
import FoundationEssentials
import MartletNodeSettings
import MartletObjectStorage

/// The `--object-store…` settings of a node, for commands that open a store themselves.
struct ObjectStoreOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "A directory or s3://BUCKET/PREFIX. By default MARTLET_OBJECT_STORE.",
            valueName: "location"
        )
    )
    var objectStore: String?

    @Option(help: Self.help(.objectStoreEndpoint))
    var objectStoreEndpoint: String?

    @Option(help: Self.help(.objectStoreRegion))
    var objectStoreRegion: String?

    @Option(help: Self.help(.objectStoreAddressing))
    var objectStoreAddressing: String?

    @Option(help: Self.help(.objectStoreCA), completion: .file())
    var objectStoreCaFile: String?

    @Option(help: Self.help(.objectStoreCredentials), completion: .file())
    var objectStoreCredentialsFile: String?

    private static func help(_ setting: Setting) -> ArgumentHelp {
        ArgumentHelp(setting.help, valueName: setting.valueName)
    }

    /// Returns nil if neither a flag nor a variable names a store.
    func settings() throws(CLIError) -> ObjectStoreSettings? {
        let values = [
            ("", objectStore), ("-endpoint", objectStoreEndpoint), ("-region", objectStoreRegion),
            ("-addressing", objectStoreAddressing), ("-ca-file", objectStoreCaFile),
            ("-credentials-file", objectStoreCredentialsFile),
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
