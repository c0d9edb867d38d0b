internal import AsyncHTTPClient
internal import FoundationEssentials
internal import Glibc
internal import MartletNodeSettings
internal import MartletSockets
internal import NIOCore
internal import NIOHTTP1
internal import NIOSSL

/// Reads the text of a key set from a file or a URL.
struct KeySetSource: Sendable {
    let location: OIDCSettings.KeySource

    /// Nil trusts the system's CAs.
    let authorities: [NIOSSLCertificate]?

    /// The path or URL for logs, without a query, which may contain a secret.
    var label: String {
        switch location {
        case .file(let path): path
        case .url(let url): String(url.prefix { $0 != "?" })
        }
    }

    func read() async throws(KeySetError) -> String {
        switch location {
        case .file(let path): try Self.read(file: path)
        case .url(let url): try await fetch(url)
        }
    }

    private static func read(file path: String) throws(KeySetError) -> String {
        var status = stat()
        // The file is read again at each refresh, which a pipe would block.
        if stat(path, &status) == 0, status.st_mode & S_IFMT != S_IFREG {
            throw KeySetError("it is not a regular file")
        }
        guard status.st_size <= Limits.keySetBytesMax else { throw tooLarge }
        do {
            return try TextFile.read(path)
        } catch {
            throw KeySetError(error.cause)
        }
    }

    /// Redirects are not followed, because one could lead from https to http or to an internal address.
    private func fetch(_ url: String) async throws(KeySetError) -> String {
        var configuration = HTTPClient.Configuration()
        configuration.redirectConfiguration = .disallow
        configuration.timeout.connect = .seconds(Limits.fetchSeconds)
        configuration.connectionPool.retryConnectionEstablishment = false
        let response: HTTPClient.Response
        do {
            if let authorities {
                var tls = TLSConfiguration.makeClientConfiguration()
                tls.trustRoots = try TLSPolicy.trustRoots(authorities)
                configuration.tlsConfiguration = tls
            }
            response = try await Self.get(url, with: configuration)
        } catch is ResponseAccumulator.ResponseTooBigError {
            throw Self.tooLarge
        } catch {
            throw KeySetError(NetworkErrorText.sentence(of: error))
        }
        guard response.status == .ok else {
            let redirect = response.status.code / 100 == 3 ? "; redirects are not followed" : ""
            throw KeySetError("the server answered with status \(response.status.code)\(redirect)")
        }
        return TextFile.decode(response.body.map { Array($0.readableBytesView) } ?? [])
    }

    private static func get(
        _ url: String,
        with configuration: HTTPClient.Configuration
    ) async throws -> HTTPClient.Response {
        let request = try HTTPClient.Request(url: url, headers: ["Accept": "application/json"])
        let client = HTTPClient(eventLoopGroupProvider: .singleton, configuration: configuration)
        let task = client.execute(
            request: request,
            delegate: ResponseAccumulator(request: request, maxBodySize: Limits.keySetBytesMax),
            deadline: .now() + .seconds(Limits.fetchSeconds)
        )
        let response = task.futureResult
        _ = try? await response.get()
        try? await client.shutdown()
        return try await response.get()
    }

    private static let tooLarge = KeySetError("it is larger than \(Limits.keySetBytesMax) bytes")
}
