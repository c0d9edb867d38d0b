internal import AsyncHTTPClient
internal import FoundationEssentials
internal import MartletJSON
internal import MartletNodeSettings
internal import MartletSockets
internal import NIOCore
internal import NIOHTTP1
internal import NIOPosix
internal import NIOSSL

/// A client for one key of Vault's transit secrets engine, which encrypts without revealing the key.
struct VaultTransit {
    private static let timeoutSeconds: Int64 = 15
    private static let responseBytesMax = 1 << 20
    private static let messageCharactersMax = 300

    private let settings: VaultSettings
    private let token: String
    private let tls: TLSConfiguration

    private struct Response: Decodable {
        struct Fields: Decodable {
            var ciphertext: String?
            var plaintext: String?
        }

        var data: Fields?
        var errors: [String]?
    }

    init(_ settings: VaultSettings) throws(CLIError) {
        self.settings = settings
        token = try Self.token(in: settings.tokenFile)
        var tls = TLSConfiguration.makeClientConfiguration()
        TLSPolicy.enableKeyTypes(in: &tls)
        if let file = settings.caFile {
            let option = "--encryption-vault-ca-file"
            let authorities = try PEMFile.certificates(at: file, option: option)
            tls.trustRoots = (try? TLSPolicy.trustRoots(authorities)) ?? .certificates(authorities)
        }
        self.tls = tls
    }

    var keyPath: String { "\(settings.mount)/\(settings.keyName)" }

    /// Encrypts with the key's latest version, and verifies that the token may also decrypt.
    func wrap(_ secret: [UInt8]) async throws(CLIError) -> String {
        let request = ["plaintext": Data(secret).base64EncodedString()]
        guard let wrapped = try await call("encrypt", request).ciphertext,
            try await unwrap(wrapped, wrappedBy: "Vault key \(keyPath)") == secret
        else { throw notVault }
        return wrapped
    }

    /// `wrappedBy` describes the key that the keyring file names, for error messages.
    func unwrap(_ wrapped: String, wrappedBy: String) async throws(CLIError) -> [UInt8] {
        let fields = try await call("decrypt", ["ciphertext": wrapped], wrappedBy: wrappedBy)
        guard let secret = fields.plaintext.flatMap({ Data(base64Encoded: $0) }) else {
            throw notVault
        }
        return [UInt8](secret)
    }

    private func call(
        _ operation: String,
        _ body: [String: String],
        wrappedBy: String? = nil
    ) async throws(CLIError) -> Response.Fields {
        let path = "\(settings.mount)/\(operation)/\(settings.keyName)"
        let (status, bytes) = try await post(body, to: path)
        let response = try? BoundedDecoder().decode(Response.self, from: bytes)
        if status == 200, let fields = response?.data { return fields }
        guard status != 200 else { throw notVault }
        let fix =
            switch (status, wrappedBy) {
            case (401, _), (403, _): "use a valid token whose policy allows 'update' on \(path)"
            case (400, let wrappedBy?): "use \(wrappedBy), which wrapped the data keys"
            case (404, _): "check the mount in --encryption-vault-key: vault secrets list"
            case (300..<400, _): "redirects are not followed: use the active Vault server's address"
            default: "check that Vault is unsealed and healthy: vault status"
            }
        throw CLIError(
            failure: "Vault at \(settings.address) did not \(operation) the data keys",
            cause: "HTTP \(status)" + (response?.errors.map { ": " + summary($0) } ?? ""),
            fix: fix
        )
    }

    private func post(
        _ body: [String: String],
        to path: String
    ) async throws(CLIError) -> (status: UInt, body: [UInt8]) {
        // A redirect would send the token and the data keys to a server that nobody configured.
        var configuration = HTTPClient.Configuration(
            tlsConfiguration: tls,
            redirectConfiguration: .disallow
        )
        configuration.connectionPool.retryConnectionEstablishment = false
        let client = HTTPClient(
            eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
            configuration: configuration
        )
        var request = HTTPClientRequest(url: "\(settings.address)/v1/\(path)")
        request.method = .POST
        request.headers = [
            "X-Vault-Token": token, "X-Vault-Request": "true", "Content-Type": "application/json",
        ]
        do {
            request.body = .bytes([UInt8](try JSONEncoder().encode(body)))
            let response = try await Self.execute(request, with: client)
            try? await client.shutdown()
            return response
        } catch {
            try? await client.shutdown()
            throw CLIError(
                failure: "cannot reach Vault at \(settings.address)",
                cause: Self.explain(error),
                fix: "check --encryption-vault-address, --encryption-vault-ca-file and the "
                    + "network, then try again"
            )
        }
    }

    /// The client's own deadline ends with the response's head, so the body needs one too.
    private static func execute(
        _ request: HTTPClientRequest,
        with client: HTTPClient
    ) async throws -> (status: UInt, body: [UInt8]) {
        try await withThrowingTaskGroup(of: (UInt, [UInt8])?.self) { group in
            group.addTask {
                let response = try await client.execute(request, timeout: .seconds(timeoutSeconds))
                let body = try await response.body.collect(upTo: responseBytesMax)
                return (response.status.code, [UInt8](body.readableBytesView))
            }
            group.addTask {
                try await Task.sleep(for: .seconds(timeoutSeconds))
                return nil
            }
            defer { group.cancelAll() }
            guard let response = try await group.next() ?? nil else {
                throw HTTPClientError.deadlineExceeded
            }
            return response
        }
    }

    private static func explain(_ error: any Error) -> String {
        switch error {
        case let error as HTTPClientError
        where [.deadlineExceeded, .connectTimeout, .tlsHandshakeTimeout].contains(error):
            "the request timed out"
        case let error as NIOConnectionError:
            error.connectionErrors.first.map { "\($0.error)" } ?? "cannot resolve \(error.host)"
        case is NIOSSLError, is NIOSSLExtraError:
            "the TLS handshake failed; the certificate may be untrusted or for another name: \(error)"
        default: "\(error)"
        }
    }

    /// Vault's messages on one line, without the token in case a proxy echoes it.
    private func summary(_ errors: [String]) -> String {
        let words = errors.joined(separator: "; ").replacing(token, with: "[token]")
            .split(whereSeparator: \.isWhitespace)
        return String(words.joined(separator: " ").prefix(Self.messageCharactersMax))
    }

    private var notVault: CLIError {
        CLIError(
            failure: "\(settings.address) sent an invalid response",
            cause: "it is not a Vault server, or \(settings.mount) is not a transit engine",
            fix: "check --encryption-vault-address and --encryption-vault-key"
        )
    }

    private static func token(in file: String?) throws(CLIError) -> String {
        var text = ProcessInfo.processInfo.environment["VAULT_TOKEN"] ?? ""
        if let file { text = try TextFile.read(file) }
        let words = text.split(whereSeparator: \.isWhitespace)
        // The HTTP client would quote an invalid header value in its error.
        if words.count == 1, words[0].utf8.allSatisfy({ (0x21...0x7e).contains($0) }) {
            return String(words[0])
        }
        throw CLIError(
            failure: "\(file ?? "VAULT_TOKEN") does not hold a Vault token",
            cause: words.isEmpty
                ? "it is empty or not set" : "expected only the token, on one line",
            fix:
                "put the token in the file named by --encryption-vault-token-file, or in VAULT_TOKEN"
        )
    }
}
