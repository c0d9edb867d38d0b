import ArgumentParser
import MartletNodeSettings

/// The `--encryption-*` settings of a node, for commands that open its data directory.
struct WrappingKeyOptions: ParsableArguments {
    @Option(help: ArgumentHelp("The file with the wrapping key.", valueName: "file"))
    var encryptionKeyFile: String?

    @Option(help: ArgumentHelp("The URL of the Vault server.", valueName: "url"))
    var encryptionVaultAddress: String?

    @Option(help: ArgumentHelp("The Vault transit key.", valueName: "mount/name"))
    var encryptionVaultKey: String?

    @Option(
        help: ArgumentHelp(
            "A file with the Vault token; by default VAULT_TOKEN.",
            valueName: "file"
        )
    )
    var encryptionVaultTokenFile: String?

    @Option(help: ArgumentHelp("PEM CA certificates for Vault.", valueName: "file"))
    var encryptionVaultCaFile: String?

    @Option(help: ArgumentHelp(setting: .vaultNamespace))
    var encryptionVaultNamespace: String?

    @Option(help: ArgumentHelp(setting: .vaultAuth))
    var encryptionVaultAuth: String?

    @Option(help: ArgumentHelp(setting: .vaultAuthMount))
    var encryptionVaultAuthMount: String?

    @Option(help: ArgumentHelp(setting: .vaultRole))
    var encryptionVaultRole: String?

    @Option(help: ArgumentHelp(setting: .vaultSecretFile))
    var encryptionVaultSecretFile: String?

    /// Returns nil if no option is given.
    func source() throws(CLIError) -> WrappingKeySource? {
        try source(keyFile: encryptionKeyFile, vaultKey: encryptionVaultKey, usesVault: true)
    }

    /// The source with the given key; the options for reaching Vault apply only if `usesVault`.
    func source(
        keyFile: String?,
        vaultKey: String?,
        usesVault: Bool
    ) throws(CLIError) -> WrappingKeySource? {
        var values = [("key-file", keyFile), ("vault-key", vaultKey)]
        if usesVault {
            values += [
                ("vault-address", encryptionVaultAddress),
                ("vault-token-file", encryptionVaultTokenFile),
                ("vault-ca-file", encryptionVaultCaFile),
                ("vault-namespace", encryptionVaultNamespace),
                ("vault-auth", encryptionVaultAuth),
                ("vault-auth-mount", encryptionVaultAuthMount),
                ("vault-role", encryptionVaultRole),
                ("vault-secret-file", encryptionVaultSecretFile),
            ]
        }
        let flags = values.compactMap { name, value in value.map { "--encryption-\(name)=\($0)" } }
        return try Settings(flags: flags).wrappingKeySource()
    }
}
