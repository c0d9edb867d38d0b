import ArgumentParser
import MartletNodeSettings

/// The old and the new wrapping key of a `rewrap` command.
struct RewrapOptions: ParsableArguments {
    @Option(help: ArgumentHelp("The file with the new wrapping key.", valueName: "file"))
    var newKeyFile: String?

    @Option(help: ArgumentHelp("The new Vault transit key.", valueName: "mount/name"))
    var newVaultKey: String?

    @OptionGroup(title: "Current wrapping key") var key: WrappingKeyOptions

    func validate() throws {
        let count = [newKeyFile, newVaultKey].count { $0 != nil }
        guard count == 2 || count == 0 && key.encryptionKeyFile != nil else { return }
        throw ValidationError("give either --new-key-file or --new-vault-key")
    }

    /// `new` is nil for the latest version of the same Vault key.
    func sources() throws(CLIError) -> (old: WrappingKeySource, new: WrappingKeySource?) {
        let old = try key.source(
            keyFile: key.encryptionKeyFile,
            vaultKey: key.encryptionVaultKey,
            usesVault: key.encryptionVaultKey != nil || newVaultKey == nil
        )
        guard let old else { throw EncryptionCommand.noKey }
        return (
            old,
            try key.source(
                keyFile: newKeyFile,
                vaultKey: newVaultKey,
                usesVault: newVaultKey != nil
            )
        )
    }
}
