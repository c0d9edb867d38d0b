internal import HTTPTypes
public import Hummingbird
internal import MartletCryptography
internal import MartletModel
public import MartletOperations
internal import NIOCore

/// Serves the console's files, which contain no data: `index.html` at `/`, and the others under `/console`.
///
/// All their links are relative, so a proxy can serve them under any path.
public struct WebConsole: HTTPService {
    /// Only the console's own files can run, and no API of the browser accepts text as markup.
    private static let policy =
        "default-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'; "
        + "object-src 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

    private static let mediaTypes = [
        "html": "text/html; charset=utf-8", "css": "text/css; charset=utf-8",
        "js": "text/javascript; charset=utf-8", "svg": "image/svg+xml",
    ]

    private static let index = "console/index.html"
    private static let prefixHeader = "X-Forwarded-Prefix"

    public init() {}

    public func addRoutes(to router: Router<HTTPContext>) {
        for method in [HTTPRequest.Method.get, .head] {
            router.on("/", method: method) { request, context in
                try await context.exchange.offEventLoop {
                    try Self.respond(to: request, with: Self.index)
                }
            }
            router.on("console/**", method: method) { request, context in
                let path = String(request.uri.path.dropFirst())
                return try await context.exchange.offEventLoop {
                    try Self.respond(to: request, with: path)
                }
            }
        }
    }

    /// The path that a proxy has removed, as `/a/b`; nil unless it can stand in an HTML attribute as it is.
    private static func forwardedPrefix(of request: Request) -> String? {
        guard let text = HTTPField.Name(prefixHeader).flatMap({ request.headers[$0] }),
            text.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "/-_.~".contains($0)) })
        else { return nil }
        // Without empty segments, it cannot name another host.
        return text.split(separator: "/").map { "/\($0)" }.joined()
    }

    private static func respond(to request: Request, with path: String) throws -> Response {
        guard var bytes = EmbeddedFiles.all[path] else { throw HTTPError(.notFound) }
        if path == index {
            // Relative links would leave a prefix that was opened without its trailing slash.
            let base = forwardedPrefix(of: request) ?? (request.uri.path == "/" ? "." : "..")
            let page = String(decoding: bytes, as: UTF8.self)
            bytes = Array(page.replacing("\"./console/", with: "\"\(base)/console/").utf8)
        }
        let digest = HashAlgorithm.sha256.digest(of: ByteSlice(bytes))
        let tag = "\"\(Cursor.text(of: digest[0..<12]))\""
        // Browsers revalidate each file, so an upgraded node never runs with an older script.
        var headers: HTTPFields = [
            .eTag: tag, .cacheControl: "no-cache", .xContentTypeOptions: "nosniff",
            .contentSecurityPolicy: policy, .vary: prefixHeader,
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
