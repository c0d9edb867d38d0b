import MartletNodeSettings
import Testing

struct WrappingKeySourceTests {
    private func source(address: String, key: String) throws(CLIError) -> WrappingKeySource? {
        let flags = ["--encryption-vault-address", address, "--encryption-vault-key", key]
        return try Settings(flags: flags).wrappingKeySource()
    }

    @Test(arguments: [
        ("martlet", "transit"), ("transit/keys/martlet", "transit"), ("/keys/martlet", "keys"),
        ("team/kms/martlet", "team/kms"),
    ])
    func aVaultKeyIsSplitIntoMountAndName(key: String, mount: String) throws {
        guard case .vault(let vault) = try source(address: "http://[::1]:8200/", key: key) else {
            Issue.record("not a Vault key")
            return
        }
        #expect(
            [vault.address, vault.mount, vault.keyName] == ["http://[::1]:8200", mount, "martlet"]
        )
    }

    @Test(arguments: ["/", "../sys/martlet", "a b", "martlet?x=1"])
    func aKeyThatIsNotAPlainPathIsRejected(key: String) {
        #expect(throws: CLIError.self) { try source(address: "https://vault.invalid", key: key) }
    }

    @Test(arguments: [
        "vault.invalid:8200", "http://vault.invalid", "https://me:secret@vault.invalid",
        "https://vault.invalid/v1", "https://vault.invalid:99999", "https://",
    ])
    func anInvalidAddressIsRejectedWithoutBeingQuoted(address: String) {
        let error = #expect(throws: CLIError.self) { try source(address: address, key: "martlet") }
        #expect(error?.report.contains("vault.invalid") == false)
    }
}
