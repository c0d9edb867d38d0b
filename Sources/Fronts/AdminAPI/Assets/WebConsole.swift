internal import MartletAPIKit
internal import MartletBytes
internal import MartletDigests
public import MartletHTTPFront
internal import HTTPTypes
public import Hummingbird
internal import NIOCore

/// Serves the console's files, which contain no data: `index.html` at `/`, and the others under `/console`.
public struct WebConsole: HTTPService {
    /// Only the console's own files can run, and no API of the browser accepts text as markup.
    private static let policy =
        "default-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'; "
        + "object-src 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

    private static let mediaTypes = [
        "html": "text/html; charset=utf-8", "css": "text/css; charset=utf-8",
        "js": "text/javascript; charset=utf-8", "svg": "image/svg+xml",
    ]

    public init() {}

    public func addRoutes(to router: Router<HTTPContext>) {
        for method in [HTTPRequest.Method.get, .head] {
            router.on("/", method: method) { request, _ in
                try Self.respond(to: request, with: "console/index.html")
            }
            router.on("console/**", method: method) { request, _ in
                try Self.respond(to: request, with: String(request.uri.path.dropFirst()))
            }
        }
    }

    private static func respond(to request: Request, with path: String) throws -> Response {
        guard let bytes = EmbeddedFiles.all[path] else { throw HTTPError(.notFound) }
        let digest = HashAlgorithm.sha256.digest(of: ByteSlice(bytes))
        let tag = "\"\(Cursor.text(of: digest[0..<12]))\""
        // Browsers revalidate each file, so an upgraded node never runs with an older script.
        var headers: HTTPFields = [
            .eTag: tag, .cacheControl: "no-cache", .xContentTypeOptions: "nosniff",
            .contentSecurityPolicy: policy,
        ]
        guard request.headers[.ifNoneMatch] != tag else {
            return Response(status: .notModified, headers: headers)
        }
        headers[.contentType] = path.split(separator: ".").last.flatMap { mediaTypes[String($0)] }
        return Response(
            status: .ok,
            headers: headers,
            body: ResponseBody(byteBuffer: ByteBuffer(bytes: bytes))
        )
    }
}
