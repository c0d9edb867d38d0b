internal import FoundationEssentials

/// Where the key that wraps a data directory's data keys is kept.
public enum WrappingKeySource: Sendable, Equatable {
    case file(String)
    case vault(VaultSettings)
}

/// A key of Vault's transit secrets engine, and how to reach it.
public struct VaultSettings: Sendable, Equatable {
    /// The server's URL without a trailing slash.
    public let address: String

    /// The path at which the engine is mounted; it may begin with a namespace.
    public let mount: String
    public let keyName: String

    /// Empty for the root namespace, and nil if `VAULT_NAMESPACE` applies.
    public let namespace: String?
    public let auth: VaultAuth

    /// Nil if the system's CA certificates are trusted.
    public let caFile: String?
}

extension Settings {
    /// Validates the encryption settings without reading a file; nil if none is given.
    public func wrappingKeySource() throws(CLIError) -> WrappingKeySource? {
        let vaultSettings: [Setting] = [
            .vaultKey, .vaultAddress, .vaultTokenFile, .vaultCA, .vaultNamespace, .vaultAuth,
            .vaultAuthMount, .vaultRole, .vaultSecretFile,
        ]
        let vault = vaultSettings.compactMap { self[$0] }.first
        if let file = self[.encryptionKeyFile] {
            guard let vault else { return .file(try path(file)) }
            throw CLIError(
                failure: "\(file.label) cannot be combined with \(vault.label)",
                cause: "data keys are wrapped either by a key file or by Vault",
                fix:
                    "remove one of them; to change between them, see 'martlet encryption rewrap --help'"
            )
        }
        guard let vault else { return nil }
        guard let key = self[.vaultKey], let address = self[.vaultAddress] else {
            let missing: Setting = self[.vaultKey] == nil ? .vaultKey : .vaultAddress
            throw CLIError(
                failure: "\(vault.label) needs \(missing.flag)",
                cause: "encryption with Vault needs the server's address and a transit key",
                fix: "add \(missing.flag); see docs/operations/encryption.md"
            )
        }
        let (mount, name) = try Self.transitKey(key)
        return .vault(
            VaultSettings(
                address: try Self.vaultAddress(address),
                mount: mount,
                keyName: name,
                namespace: try self[.vaultNamespace]?.vaultPath(example: "admin"),
                auth: try VaultAuth(self),
                caFile: try self[.vaultCA].map(path)
            )
        )
    }

    /// A bare name is on Vault's default mount, and Vault's own `MOUNT/keys/NAME` is accepted too.
    private static func transitKey(_ value: SettingValue) throws(CLIError) -> (String, String) {
        var parts = value.text.split(separator: "/")
        guard value.isVaultPath, let name = parts.popLast() else {
            throw value.invalid(
                "Vault key",
                expected: "a mount and a key name of letters, digits, '-', '_' and '.'",
                example: "transit/martlet"
            )
        }
        if parts.count > 1, parts.last == "keys" { parts.removeLast() }
        return (parts.isEmpty ? "transit" : parts.joined(separator: "/"), String(name))
    }

    /// The errors do not quote the value, which may contain a password.
    private static func vaultAddress(_ value: SettingValue) throws(CLIError) -> String {
        guard let url = URLComponents(string: value.text), let scheme = url.scheme?.lowercased(),
            ["http", "https"].contains(scheme), let host = url.host, !host.isEmpty,
            url.user == nil, url.query == nil, url.fragment == nil, ["", "/"].contains(url.path),
            (1...65_535).contains(url.port ?? 443)
        else {
            throw CLIError(
                failure: "\(value.label) is not a valid Vault address",
                cause: "expected https://HOST:PORT without a user, path or query",
                fix: "use the value of VAULT_ADDR, such as https://vault.example.com:8200"
            )
        }
        guard scheme == "https" || ["localhost", "127.0.0.1", "::1", "[::1]"].contains(host) else {
            throw CLIError(
                failure: "\(value.label) must use https",
                cause: "the token and the data keys would cross the network unencrypted",
                fix: "use an https address, or a Vault Agent on 127.0.0.1"
            )
        }
        return value.text.hasSuffix("/") ? String(value.text.dropLast()) : value.text
    }
}
