internal import MartletHost
internal import NIOHTTP1

/// A random value in an object's metadata, by which a write recognizes its own result.
///
/// If a response is lost, the retry finds that the upload is gone.
struct WriteID: Sendable {
    private let header: String
    private let value = (0..<2).map { _ in String(UInt64.random(in: 0 ... .max), radix: 16) }
        .joined()

    init(provider: ObjectStoreSettings.Provider) {
        header = provider == .google ? "x-goog-meta-martlet-write" : "x-amz-meta-martlet-write"
    }

    var headers: [String: String] { [header: value] }

    /// Whether the object at `key` comes from this write.
    func wrote(_ key: String, with client: BucketClient) async throws(ObjectStoreError) -> Bool {
        do {
            let request = BucketRequest(method: .HEAD, action: "s3:GetObject", key: key)
            return try await client.send(request) { $0.headers.first(name: header) == value }
        } catch {
            guard error.kind == .notFound else { throw error }
            return false
        }
    }
}
