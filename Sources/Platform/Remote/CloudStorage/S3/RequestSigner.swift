internal import FoundationEssentials
internal import MartletCryptography
internal import MartletModel

/// Signs S3 requests with AWS Signature Version 4, in the Authorization header.
struct RequestSigner {
    let credentials: AWSCredentials
    let region: String

    /// Returns `headers`, whose names are lower case and include `host`, with the signature added.
    ///
    /// `path` and `query` are as `encode(path:)` and `encode(query:)` return them.
    func sign(
        method: String,
        path: String,
        query: String,
        headers: [String: String],
        payloadHash: String,
        at date: Date
    ) -> [String: String] {
        let time = Date.ISO8601FormatStyle(dateSeparator: .omitted, timeSeparator: .omitted)
            .format(date)
        var headers = headers
        headers["x-amz-date"] = time
        headers["x-amz-content-sha256"] = payloadHash
        headers["x-amz-security-token"] = credentials.sessionToken
        let sorted = headers.sorted { $0.key < $1.key }
        let names = sorted.map(\.key).joined(separator: ";")
        let lines = sorted.map { "\($0):\($1.split(separator: " ").joined(separator: " "))\n" }
        let canonical = [method, path, query, lines.joined(), names, payloadHash]
        let digest = Self.hash(ByteSlice(canonical.joined(separator: "\n")))
        let steps = [String(time.prefix(8)), region, "s3", "aws4_request"]
        let scope = steps.joined(separator: "/")
        let signature = (steps + ["AWS4-HMAC-SHA256\n\(time)\n\(scope)\n\(digest)"])
            .reduce(ByteSlice("AWS4" + credentials.secretKey)) { key, step in
                HashAlgorithm.sha256.hmac(of: ByteSlice(step), key: key)
            }
        headers["authorization"] =
            "AWS4-HMAC-SHA256 Credential=\(credentials.accessKey)/\(scope), "
            + "SignedHeaders=\(names), Signature=\(Self.hex(signature))"
        return headers
    }

    /// The SHA-256 of a payload in lower-case hexadecimal.
    static func hash(_ payload: ByteSlice) -> String { hex(SHA256.of(payload)) }

    /// Encodes a path once and does not normalize it, as S3 alone among AWS's services requires.
    static func encode(path: String) -> String { ObjectKey.percentEncoded(path, keeping: "-_.~/") }

    static func encode(query: [String: String]) -> String {
        func encode(_ text: String) -> String { ObjectKey.percentEncoded(text, keeping: "-_.~") }
        let pairs = query.map { (name: encode($0), value: encode($1)) }
        return pairs.sorted { $0.name < $1.name }.map { "\($0)=\($1)" }.joined(separator: "&")
    }

    private static func hex(_ bytes: ByteSlice) -> String {
        bytes.array.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
    }
}
