internal import HTTPTypes
internal import Hummingbird
internal import MartletCryptography
internal import MartletModel
internal import MartletOperations

/// A strong `ETag` that is derived from contents (RFC 9110, section 8.8.3).
struct EntityTag: Sendable, Equatable {
    /// The tag of a flag set that does not exist.
    static let absent = EntityTag(of: .empty)

    private let opaque: String

    init(of contents: ByteSlice) {
        opaque = SHA256.of(contents).array.prefix(16).map {
            ($0 < 16 ? "0" : "") + String($0, radix: 16)
        }.joined()
    }

    /// Whether a conditional header lists the tag; some OFREP providers drop the quotes.
    func isListed(in header: String?) -> Bool {
        (header ?? "").split { ", \t\"".contains($0) }.contains { $0 == opaque }
    }

    /// The JSON with this tag, or 304 if the client has it already.
    func response(to request: APIRequest, _ json: () throws -> [UInt8]) rethrows -> Response {
        var response = Response(status: .notModified)
        response.headers[.cacheControl] = "no-store"
        if !isListed(in: request.headers[.ifNoneMatch]) {
            response = .bytes(try json(), type: "application/json")
        }
        response.headers[.eTag] = "\"\(opaque)\""
        return response
    }

    /// The same for a GET, which a shared cache may store but must revalidate (RFC 9111, section 3.5).
    ///
    /// The node thus authorizes every request, and answers 304 only if that caller would get the same bytes.
    /// An evaluation must not use this: it depends on the request's body, which is in no cache's key.
    func storableResponse(to request: APIRequest, _ json: () -> [UInt8]) -> Response {
        var response = response(to: request, json)
        response.headers[.cacheControl] = "no-cache, max-age=0, must-revalidate"
        response.headers[.vary] = "Authorization, Cookie"
        return response
    }
}
