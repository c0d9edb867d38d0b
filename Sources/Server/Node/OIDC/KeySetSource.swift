internal import FoundationEssentials
internal import MartletHost
internal import MartletModel
internal import MartletNodeSettings
internal import MartletRemote
internal import NIOHTTP1
internal import NIOSSL

/// Reads the text of a key set from a file or a URL.
enum KeySetSource: Sendable {
    case file(String)
    case url(String, OutboundClient, tokenFile: String?)

    /// Nil `authorities` trusts the system's CAs.
    init(_ settings: OIDCSettings, authorities: [NIOSSLCertificate]?) throws(CLIError) {
        switch settings.keySource {
        case .file(let path): self = .file(path)
        case .url(let url):
            if let file = settings.tokenFile { _ = try Self.token(in: file) }
            let client = try OutboundClient(for: url, options: .init(authorities: authorities))
            self = .url(url, client, tokenFile: settings.tokenFile)
        }
    }

    /// The path or URL for logs, without a query, which may contain a secret.
    var label: String {
        switch self {
        case .file(let path): path
        case .url(let url, _, _): String(url.prefix { $0 != "?" })
        }
    }

    func read() async throws(KeySetError) -> String {
        switch self {
        case .file(let path): try Self.read(file: path)
        case .url(let url, let client, let file):
            try await Self.fetch(url, with: client, tokenFile: file)
        }
    }

    private static func read(file path: String) throws(KeySetError) -> String {
        let status: FileStatus?
        do {
            status = try TextFile.status(of: path)
        } catch {
            throw KeySetError(error.cause)
        }
        // The file is read again at each refresh, which a pipe would block.
        if let status, status.kind != .regular { throw KeySetError("it is not a regular file") }
        guard status?.byteCount ?? 0 <= OIDCLimits.keySetBytesMax else { throw tooLarge }
        do {
            return try TextFile.read(path)
        } catch {
            throw KeySetError(error.cause)
        }
    }

    private static func fetch(
        _ url: String,
        with client: OutboundClient,
        tokenFile: String?
    ) async throws(KeySetError) -> String {
        // kube-apiserver offers only the media type of RFC 7517, section 8.5.1.
        var headers: HTTPHeaders = [
            "Accept": "application/jwk-set+json, application/json, */*;q=0.1"
        ]
        let response: OutboundResponse
        do {
            if let tokenFile {
                headers.add(name: "Authorization", value: "Bearer \(try token(in: tokenFile))")
            }
            response = try await client.send(
                .GET,
                to: url,
                headers: headers,
                maxBodyBytes: OIDCLimits.keySetBytesMax,
                timeout: .seconds(OIDCLimits.fetchSeconds),
                // Logins may be waiting, so this bridges only a moment's failure.
                retries: RetrySchedule(maxAttempts: 3, window: .seconds(2)),
                isTransient: { $0.asksForRetry }
            )
        } catch {
            throw KeySetError(
                "\(error)"
            )
        }
        if response.status == 200 { return TextFile.decode(response.body.array) }
        let advice =
            switch response.status {
            case 300..<400: "; redirects are not followed, so give the final URL"
            case 401, 403: "; if it needs a login, put a valid token in --oidc-jwks-token-file"
            default: ""
            }
        throw KeySetError("the server answered with status \(response.status)\(advice)")
    }

    private static func token(in path: String) throws(CLIError) -> String {
        let fix = "check --oidc-jwks-token-file"
        guard try !TextFile.isSpecial(path) else {
            throw CLIError(
                failure: "\(path) is not a regular file",
                cause: "the token is read again for each request",
                fix: fix
            )
        }
        return try TokenFile.read(path, holding: "a bearer token", fix: fix)
    }

    private static let tooLarge = KeySetError(
        "it is larger than \(OIDCLimits.keySetBytesMax) bytes"
    )
}
