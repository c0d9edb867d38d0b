internal import FoundationEssentials
internal import MartletHost
internal import MartletModel

/// Reads an Azure account key, a shared access signature (SAS), or a connection string with either.
struct AzureSecret: CredentialFormat {
    static let variables = [
        "AZURE_STORAGE_KEY", "AZURE_STORAGE_SAS_TOKEN", "AZURE_STORAGE_CONNECTION_STRING",
    ]

    /// Azure's keys have 64 bytes, so a much shorter word is something else.
    private static let minKeyBytes = 16

    let account: String

    /// The host that a connection string must agree with; nil if the operator chose the endpoint.
    let host: String?

    func credentials(in text: String, of name: String) throws(CLIError) -> Credentials {
        var text = text.trimmed
        if text.count > 1, text.first == text.last, ["\"", "'"].contains(text.first) {
            text = String(text.dropFirst().dropLast())
        }
        var fields: [String: String] = [:]
        for field in text.split(whereSeparator: { $0 == ";" || $0.isNewline }) {
            guard let equals = field.firstIndex(of: "=") else { continue }
            fields[field[..<equals].trimmed.lowercased()] = field[equals...].dropFirst().trimmed
        }
        try checkAddress(in: fields, of: name)
        let secret = fields["accountkey"] ?? fields["sharedaccesssignature"] ?? text
        let query = secret.trimmingPrefix("?")
        if query.split(separator: "&").contains(where: { $0.hasPrefix("sig=") && $0.count > 4 }),
            query.allSatisfy({ ObjectStoreSettings.isNameCharacter($0) || "%&=~:/+,".contains($0) })
        {
            // A server would read a plus as a space.
            return .sharedAccessSignature(String(query).replacing("+", with: "%2B"))
        }
        if let key = Base64.decode(Array(secret.filter { !$0.isNewline }.utf8)),
            key.count >= Self.minKeyBytes
        {
            return .sharedKey(SharedKey(account: account, key: ByteSlice(key)))
        }
        throw CLIError(
            failure: "\(name) has no valid credentials for Azure",
            cause: "expected an account key, a SAS token without its URL, or a connection string",
            fix: "copy one of them from the storage account"
        )
    }

    private func checkAddress(in fields: [String: String], of name: String) throws(CLIError) {
        if let other = fields["accountname"], other.lowercased() != account {
            throw CLIError(
                failure: "the connection string in \(name) is for another account",
                cause: "the store's location names the account \(account)",
                fix: "correct one of them"
            )
        }
        let named =
            fields["blobendpoint"].map { URL(string: $0)?.host() ?? "" }
            ?? fields["endpointsuffix"].map { "\(account).blob.\($0)" }
        guard let host, let named, named.lowercased() != host else { return }
        throw CLIError(
            failure: "the connection string in \(name) is for another server than \(host)",
            cause: "only its credentials are used",
            fix: "name the server with --object-store-endpoint"
        )
    }
}
