internal import MartletObjectStorage
internal import MartletOutboundHTTP
internal import NIOHTTP1

/// A random value in an object's metadata, by which a write recognizes its own result.
///
/// If a response is lost, the retry finds that the upload is gone.
struct WriteID: Sendable {
    private static let header = "x-amz-meta-martlet-write"
    private let value = (0..<2).map { _ in String(UInt64.random(in: 0 ... .max), radix: 16) }
        .joined()

    var headers: [String: String] { [Self.header: value] }

    /// Whether the object at `key` comes from this write.
    func wrote(_ key: String, with client: S3Client) async throws(ObjectStoreError) -> Bool {
        do {
            let request = S3Request(method: .HEAD, action: "s3:GetObject", key: key)
            return try await client.send(request) { $0.headers.first(name: Self.header) == value }
        } catch {
            guard error.kind == .notFound else { throw error }
            return false
        }
    }
}
