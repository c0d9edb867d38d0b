internal import FoundationEssentials
internal import MartletModel
internal import MartletNodeSettings

/// A client for one key of Vault's transit secrets engine, which encrypts without revealing the key.
struct VaultTransit {
    private let settings: VaultSettings
    private let client: VaultClient

    init(_ settings: VaultSettings) throws(CLIError) {
        self.settings = settings
        client = try VaultClient(settings)
    }

    var keyPath: String { "\(settings.mount)/\(settings.keyName)" }

    /// Encrypts with the key's latest version, and verifies that the token may also decrypt.
    func wrap(_ secret: [UInt8]) async throws(CLIError) -> String {
        let request = ["plaintext": Data(secret).base64EncodedString()]
        guard let wrapped = try await call("encrypt", request)["ciphertext"]?.string,
            try await unwrap(wrapped, wrappedBy: "Vault key \(keyPath)") == secret
        else { throw notVault }
        return wrapped
    }

    /// `wrappedBy` describes the key that the keyring file names, for error messages.
    func unwrap(_ wrapped: String, wrappedBy: String) async throws(CLIError) -> [UInt8] {
        let fields = try await call("decrypt", ["ciphertext": wrapped], wrappedBy: wrappedBy)
        guard let secret = fields["plaintext"]?.string.flatMap({ Data(base64Encoded: $0) }) else {
            throw notVault
        }
        return [UInt8](secret)
    }

    private func call(
        _ operation: String,
        _ body: [String: String],
        wrappedBy: String? = nil
    ) async throws(CLIError) -> JSONValue {
        // A mount may spell out the namespace that VAULT_NAMESPACE names too.
        let repeated = settings.namespace == nil ? client.namespace + "/" : ""
        let path = "\(settings.mount.trimmingPrefix(repeated))/\(operation)/\(settings.keyName)"
        let response = try await client.call(path, body)
        if response.status == 200 { return response.body["data"] ?? .null }
        let fix =
            switch (response.status, wrappedBy) {
            case (401, _), (403, _):
                "use a valid token or a role whose policy allows 'update' on \(path), "
                    + "and check --encryption-vault-namespace"
            case (400, let wrappedBy?): "use \(wrappedBy), which wrapped the data keys"
            case (404, _): "check the mount in --encryption-vault-key: vault secrets list"
            default: response.serverAdvice
            }
        throw CLIError(
            failure: "Vault at \(settings.address) did not \(operation) the data keys",
            cause: response.summary,
            fix: fix
        )
    }

    private var notVault: CLIError {
        CLIError(
            failure: "\(settings.address) sent an invalid response",
            cause: "it is not a Vault server, or \(settings.mount) is not a transit engine",
            fix: "check --encryption-vault-address and --encryption-vault-key"
        )
    }
}
