internal import FoundationEssentials
internal import MartletHost
internal import MartletModel

/// What authorizes a request, which prints as a placeholder so that it cannot reach a log.
enum Credentials: Sendable, Equatable, CustomStringConvertible, CustomReflectable {
    case aws(AWSCredentials)

    /// An OAuth 2.0 access token, for Azure or Google.
    case bearer(String)
    case sharedKey(SharedKey)

    /// An encoded query string, for Azure.
    case sharedAccessSignature(String)

    /// The texts to remove from a server's messages.
    var secrets: [String] {
        switch self {
        case .aws(let key): return key.secrets
        case .bearer(let token): return [token]
        case .sharedKey(let key): return [Base64.encode(key.key).text]
        case .sharedAccessSignature(let query):
            let encoded = query.split(separator: "&").filter { $0.hasPrefix("sig=") }
                .map { String($0.dropFirst(4)) }
            return encoded + encoded.map(ObjectListing.decode)
        }
    }

    var description: String { "(credentials)" }
    var customMirror: Mirror { Mirror(self, children: []) }
}

/// A service that issues temporary credentials.
protocol CredentialIssuer: Sendable {
    var url: String { get }

    /// Makes one attempt.
    func issue(
        over transport: HTTPTransport,
        timeout: Duration
    ) async throws(ObjectStoreError) -> (credentials: Credentials, expiry: Date)
}

/// The format of a credentials file, whose errors quote nothing from it.
protocol CredentialFormat: Sendable {
    /// Parses the text of the file or variable `name`.
    func credentials(in text: String, of name: String) throws(CLIError) -> Credentials
}

extension ObjectStoreError {
    /// A failure to read what proves the identity.
    init(denied error: CLIError) {
        self.init(.accessDenied, "\(error.failure): \(error.cause)", fix: error.fix)
    }
}

extension TextFile {
    /// Reads a token, which must be done for each use, because Kubernetes rotates it.
    static func token(at path: String, variable: String) throws(CLIError) -> String {
        let token = try read(path).trimmed
        guard token.isEmpty else { return token }
        throw CLIError(
            failure: "\(path) is empty",
            cause: "expected a token",
            fix: "check \(variable)"
        )
    }
}
