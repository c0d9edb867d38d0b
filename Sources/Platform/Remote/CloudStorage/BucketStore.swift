internal import FoundationEssentials
public import MartletHost
public import MartletModel
internal import NIOHTTP1
public import NIOSSL

/// An `ObjectStore` below a prefix of a bucket on S3, Google Cloud Storage or Azure Blob Storage.
///
/// Google's XML API has the operations of S3. Azure differs in listings and in large uploads.
public struct BucketStore: ObjectStore {
    private let client: BucketClient

    /// Checks the settings and reads the credentials, without using the network.
    ///
    /// `environment` holds the provider's and the proxy variables. Nil `authorities` trusts the system's CAs.
    public init(
        _ bucket: ObjectStoreSettings.Bucket,
        environment: [String: String],
        authorities: [NIOSSLCertificate]?
    ) throws(CLIError) {
        try self.init(
            bucket,
            environment: environment,
            authorities: authorities,
            policy: RetryPolicy()
        )
    }

    init(
        _ bucket: ObjectStoreSettings.Bucket,
        environment: [String: String],
        authorities: [NIOSSLCertificate]?,
        policy: RetryPolicy,
        now: @escaping @Sendable () -> Date = { .now }
    ) throws(CLIError) {
        let variables = CloudVariables(environment)
        let configuration = try BucketConfiguration(bucket, environment: variables)
        var options = OutboundClient.Options(authorities: authorities)
        options.environment = environment
        let source = try CredentialSource(
            bucket,
            configuration: configuration,
            environment: variables,
            options: options,
            policy: policy
        )
        let url = "\(configuration.scheme)://\(configuration.host)"
        client = BucketClient(
            configuration: configuration,
            policy: policy,
            transport: try HTTPTransport(for: url, options: options, policy: policy),
            credentials: CredentialCache(source: source, timeout: policy.baseTimeout, now: now)
        )
    }

    public var location: String { client.configuration.location }

    /// Azure has no call that discards blocks, and does so itself after a week.
    public var canAbortUploads: Bool { provider != .azure }

    private var provider: ObjectStoreSettings.Provider { client.configuration.provider }

    public func put(_ key: String, _ bytes: ByteSlice) async throws(ObjectStoreError) {
        try ObjectKey.validate(key)
        var request = BucketRequest(method: .PUT, action: "s3:PutObject", key: key, body: bytes)
        if provider == .azure { request.headers["x-ms-blob-type"] = "BlockBlob" }
        try await client.send(request)
    }

    public func get(_ key: String, range: Range<Int>?) async throws(ObjectStoreError) -> ByteSlice {
        try ObjectKey.validate(key)
        var request = BucketRequest(method: .GET, action: "s3:GetObject", key: key)
        guard let range else {
            request.dataBytes = ObjectLimits.maxReadBytes
            return try await client.send(request) { $0.body }
        }
        guard range.lowerBound >= 0 else { throw .invalidRange(range, of: key) }
        try ObjectLimits.checkRead(of: range.count, from: key)
        guard !range.isEmpty else {
            // HTTP cannot express an empty range.
            guard let object = try await head(key) else { throw .notFound(key, in: location) }
            guard range.upperBound <= object.size else { throw .invalidRange(range, of: key) }
            return .empty
        }
        request.dataBytes = range.count
        request.headers["range"] = "bytes=\(range.lowerBound)-\(range.upperBound - 1)"
        return try await client.send(request) { (response) throws(ObjectStoreError) in
            let count = response.body.count
            guard count <= range.count else {
                throw ObjectStoreError(
                    .tooLarge,
                    "the response is larger than \(range.count) bytes"
                )
            }
            let announced = response.headers.first(name: "content-range")
            let start = "bytes \(range.lowerBound)-"
            guard announced?.hasPrefix(start) ?? (range.lowerBound == 0 || count == 0) else {
                throw ObjectStoreError(.rejected, "the server returned another range")
            }
            guard announced?.hasPrefix("\(start)\(range.lowerBound + count - 1)/") != false else {
                throw ObjectStoreError(.unavailable, "the response is incomplete")
            }
            guard count == range.count else { throw .invalidRange(range, of: key) }
            return response.body
        }
    }

    public func head(_ key: String) async throws(ObjectStoreError) -> ObjectInfo? {
        try ObjectKey.validate(key)
        let request = BucketRequest(method: .HEAD, action: "s3:GetObject", key: key)
        do {
            return try await client.send(request) { (response) throws(ObjectStoreError) in
                guard
                    let length = response.headers.first(name: "content-length"),
                    let size = Int(objectSize: length),
                    let time = response.headers.first(name: "last-modified"),
                    let modified = Date(httpDate: time)
                else {
                    throw ObjectStoreError(.unavailable, "the response has no valid size or time")
                }
                return ObjectInfo(key: key, size: size, modifiedMilliseconds: modified.milliseconds)
            }
        } catch {
            if error.kind == .notFound { return nil }
            throw error.kind == .accessDenied ? await denial(ofReading: key) ?? error : error
        }
    }

    /// Asks for the reason of a denial, which the response to a HEAD request has no body for.
    private func denial(ofReading key: String) async -> ObjectStoreError? {
        do {
            _ = try await get(key, range: 0..<1)
            return nil
        } catch {
            return error.kind == .accessDenied ? error : nil
        }
    }

    public func list(
        prefix: String,
        after: String?,
        limit: Int
    ) async throws(ObjectStoreError) -> ObjectPage {
        try await list(prefix: prefix, after: after, marker: nil, limit: limit)
    }

    /// Lists objects, without those whose keys `ObjectKey` rejects, such as folder markers.
    public func list(
        prefix: String,
        after: String?,
        marker: String?,
        limit: Int
    ) async throws(ObjectStoreError)
        -> ObjectPage
    {
        try ObjectKey.validate(prefix: prefix)
        let configuration = client.configuration
        let limit = min(max(limit, 1), ObjectLimits.maxPageKeys)
        let (start, last) = (configuration.prefix + prefix, after.map { configuration.prefix + $0 })
        var token: String? = marker
        while true {
            let listing =
                if provider == .azure {
                    try await client.listBlobs(
                        prefix: start,
                        after: last,
                        limit: limit,
                        marker: token
                    )
                } else {
                    try await client.listObjects(
                        prefix: start,
                        after: last,
                        limit: limit,
                        token: token
                    )
                }
            if let last, listing.restarts(before: last) {
                throw ObjectStoreError(
                    .rejected,
                    "the listing of \(location) does not advance: the server ignores start-after"
                )
            }
            let objects = listing.objects.compactMap { listed -> ObjectInfo? in
                guard let key = configuration.key(ofListed: listed.key), ObjectKey.isValid(key),
                    key.utf8.starts(with: prefix.utf8), !key.utf8.elementsEqual((after ?? "").utf8)
                else { return nil }
                var object = listed
                object.key = key
                return object
            }
            guard listing.isTruncated else { return ObjectPage(objects: objects, next: nil) }
            if let last = objects.last {
                let marker: String? = provider == .azure ? listing.continuationToken : nil
                return ObjectPage(objects: objects, next: last.key, marker: marker)
            }
            // A page without objects may not be the last one.
            guard let next = listing.continuationToken, next != token else {
                throw ObjectStoreError(.rejected, "the listing of \(location) does not advance")
            }
            token = next
        }
    }

    public func delete(_ key: String) async throws(ObjectStoreError) {
        try ObjectKey.validate(key)
        do {
            try await client.send(
                BucketRequest(method: .DELETE, action: "s3:DeleteObject", key: key)
            )
        } catch {
            guard error.kind == .notFound else { throw error }
        }
    }

    /// What a batch leaves is deleted by single requests, whose errors give the reason for each key.
    public func delete(all keys: [String]) async throws(ObjectStoreError) {
        guard provider == .s3, keys.count > 1 else { return try await deleteConcurrently(keys) }
        for key in keys { try ObjectKey.validate(key) }
        for start in stride(from: 0, to: keys.count, by: BucketClient.deletedKeysMax) {
            let batch: ArraySlice<String> = keys[start...].prefix(BucketClient.deletedKeysMax)
            try await deleteConcurrently(client.deleteObjects(batch))
        }
    }

    public func beginUpload(_ key: String) async throws(ObjectStoreError) -> any MultipartUpload {
        try ObjectKey.validate(key)
        if provider == .azure { return BlockUpload(client: client, key: key) }
        return try await S3Upload.begin(key, with: client)
    }

    @discardableResult
    public func abortUploads(
        prefix: String,
        olderThan age: Duration
    ) async throws(ObjectStoreError)
        -> Int
    {
        try ObjectKey.validate(prefix: prefix)
        guard canAbortUploads else { return 0 }
        let cutoff = age > .zero ? Date.now - age / .seconds(1) : nil
        return try await StaleUploads(client: client, cutoff: cutoff).abort(prefix: prefix)
    }
}
