internal import MartletCryptography
internal import MartletModel
internal import NIOHTTP1

/// An Azure storage account's key, which signs requests ("Authorize with Shared Key" in the REST reference).
struct SharedKey: Sendable, Equatable {
    private static let standardHeaders = [
        "content-encoding", "content-language", "content-length", "content-md5", "content-type",
        "date", "if-modified-since", "if-match", "if-none-match", "if-unmodified-since", "range",
    ]

    let account: String
    let key: ByteSlice

    /// The Authorization header of a request to the encoded `path`.
    func authorization(of request: BucketRequest, path: String) -> String {
        var headers = request.headers
        headers["content-length"] = request.body.isEmpty ? nil : "\(request.body.count)"
        func lines(_ fields: [String: String]) -> [String] {
            fields.map { ($0.key.lowercased(), $0.value) }.sorted { $0.0 < $1.0 }.map {
                "\($0):\($1)"
            }
        }
        var signed = [request.method.rawValue] + Self.standardHeaders.map { headers[$0] ?? "" }
        signed += lines(headers.filter { $0.key.hasPrefix("x-ms-") })
        signed += ["/\(account)\(path)"] + lines(request.query)
        let signature = HashAlgorithm.sha256.hmac(
            of: ByteSlice(signed.joined(separator: "\n")),
            key: key
        )
        return "SharedKey \(account):\(Base64.encode(signature).text)"
    }
}
