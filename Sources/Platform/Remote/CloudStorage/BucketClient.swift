internal import Crypto
internal import FoundationEssentials
internal import MartletHost
internal import MartletModel
internal import NIOHTTP1
internal import Synchronization

/// One API call.
struct BucketRequest {
    var method: HTTPMethod

    /// The IAM permission that the call needs on S3, for error messages.
    var action: String

    /// The key below the store's prefix; nil addresses the bucket.
    var key: String?
    var query: [String: String] = [:]

    /// The names are lower case.
    var headers: [String: String] = [:]
    var body = ByteSlice.empty

    /// The most bytes of object data in the response; nil if it is a document.
    var dataBytes: Int?

    /// Whether the server may work for minutes before it finishes the response.
    var isSlow = false

    /// Whether the body may be an error document, as when a call fails after its status 200 was sent.
    func mayHaveFailed(despite response: OutboundResponse) -> Bool {
        guard response.body.count <= ServiceError.maxBytes else { return isSlow }
        // An object may have any content, but comes with its ETag.
        return dataBytes == nil
            || response.status == 200 && !response.headers.contains(name: "etag")
    }
}

/// Signs and sends requests, and retries those that fail transiently.
struct BucketClient: Sendable {
    /// Whether the server has ever answered.
    ///
    /// Until then its address may be wrong, so nothing waits long.
    final class Contact: Sendable {
        let isMade: Atomic<Bool> = Atomic(false)
    }

    /// Azure Stack Hub and Azurite reject the versions that are newer than they are.
    static let azureVersion: String = "2019-02-02"

    let configuration: BucketConfiguration
    let policy: RetryPolicy
    let transport: HTTPTransport
    let credentials: CredentialCache
    let contact: Contact = Contact()

    /// Sends `request` and passes a successful response to `decode`, whose errors are retried too.
    func send<Value>(
        _ request: BucketRequest,
        decode: (OutboundResponse) throws(ObjectStoreError) -> Value
    ) async throws(ObjectStoreError) -> Value {
        var request = request
        request.headers["host"] = configuration.host
        if request.method == .PUT || !request.body.isEmpty {
            // Some servers do not check the signed SHA-256, but all check this. A bucket with Object
            // Lock requires it even for an empty object.
            let md5 = request.body.withUnsafeBytes { Insecure.MD5.hash(data: $0) }
            request.headers["content-md5"] = Data(md5).base64EncodedString()
        }
        let payloadHash = configuration.provider == .s3 ? RequestSigner.hash(request.body) : ""
        let start = ContinuousClock.now
        var attempt = 1
        while true {
            do {
                return try decode(try await exchange(request, payloadHash: payloadHash))
            } catch {
                let failure: ObjectStoreError = describe(error, of: request, attempts: attempt)
                guard let pause = pause(after: failure, attempt: attempt, elapsed: .now - start)
                else { throw failure }
                guard (try? await Task.sleep(for: pause)) != nil else { throw .cancelled }
                attempt += 1
            }
        }
    }

    /// Sends a request whose response has no content of interest.
    func send(_ request: BucketRequest) async throws(ObjectStoreError) {
        try await send(request) { _ in }
    }

    /// Sends a request whose response is an XML document with the root element `name`.
    func document(
        named name: String,
        _ request: BucketRequest
    ) async throws(ObjectStoreError) -> XMLTree {
        try await document(named: name, request) { $0 }
    }

    /// Passes the document to `decode`, whose errors are retried too.
    func document<Value>(
        named name: String,
        _ request: BucketRequest,
        decode: (XMLTree) throws(ObjectStoreError) -> Value
    ) async throws(ObjectStoreError) -> Value {
        try await send(request) { (response) throws(ObjectStoreError) in
            if let root = response.document, root.name == name { return try decode(root) }
            // A server that fails after it has sent the status can only cut the body short.
            let isCut = request.isSlow || response.isTruncatedDocument(named: name)
            throw ObjectStoreError(
                isCut ? .unavailable : .misconfigured,
                "the response is not a \(name) document",
                fix: configuration.provider.endpointFix
            )
        }
    }

    /// The time until the next attempt; nil if there is none.
    private func pause(after error: ObjectStoreError, attempt: Int, elapsed: Duration) -> Duration?
    {
        guard error.isTransient else { return nil }
        if attempt < policy.maxAttempts,
            let pause = policy.schedule.backoff(afterAttempt: attempt, elapsed: elapsed)
        {
            return pause
        }
        guard contact.isMade.load(ordering: .relaxed) else { return nil }
        return StorePatience.current?.pause(after: error, elapsed: elapsed)
    }

    /// Makes one attempt, and a second one if the credentials were rejected and have changed since.
    ///
    /// A HEAD request is also repeated after status 400, which may be a RequestTimeout without its code.
    private func exchange(
        _ request: BucketRequest,
        payloadHash: String,
        mayRepeat: Bool = true
    )
        async throws(ObjectStoreError) -> OutboundResponse
    {
        let identity = try await credentials.current()
        let (url, headers) = authorize(request, as: identity, payloadHash: payloadHash)
        let bytes = request.isSlow ? .max : request.body.count + (request.dataBytes ?? 0)
        let response = try await transport.send(
            request.method,
            to: url,
            headers: headers,
            body: request.body,
            maxBodyBytes: max(
                request.dataBytes ?? HTTPTransport.maxDocumentBytes,
                ServiceError.maxBytes
            ),
            timeout: policy.timeout(forBytes: bytes)
        )
        contact.isMade.store(true, ordering: .relaxed)
        if response.isSuccess, !request.mayHaveFailed(despite: response) { return response }
        let error = ServiceError(response, secrets: identity.secrets)
        if response.isSuccess, error.code.isEmpty { return response }
        // Only Azure says what is missing in its response to a HEAD request.
        if request.method == .HEAD, response.status == 404, configuration.provider != .azure {
            throw ObjectStoreError(.notFound, error.summary)
        }
        if mayRepeat, error.rejectsCredentials {
            let isRenewed = await credentials.replace(rejected: identity)
            if isRenewed || request.method == .HEAD && response.status == 400 {
                return try await exchange(request, payloadHash: payloadHash, mayRepeat: false)
            }
        }
        throw error.objectStoreError(action: request.action, in: configuration)
    }

    private func authorize(
        _ request: BucketRequest,
        as identity: Credentials,
        payloadHash: String
    ) -> (url: String, headers: [String: String]) {
        let path = configuration.path(of: request.key)
        var query = RequestSigner.encode(query: request.query)
        var request = request
        switch configuration.provider {
        case .s3: break
        case .google: request.headers["date"] = Date.now.httpDate
        case .azure:
            request.headers["x-ms-date"] = Date.now.httpDate
            request.headers["x-ms-version"] = Self.azureVersion
        }
        var headers = request.headers
        switch identity {
        case .aws(let key):
            headers = RequestSigner(credentials: key, region: configuration.region).sign(
                method: request.method.rawValue,
                path: path,
                query: query,
                headers: headers,
                payloadHash: payloadHash,
                at: .now
            )
        case .bearer(let token): headers["authorization"] = "Bearer \(token)"
        case .sharedKey(let key):
            headers["authorization"] = key.authorization(of: request, path: path)
        case .sharedAccessSignature(let token): query += (query.isEmpty ? "" : "&") + token
        }
        let origin = "\(configuration.scheme)://\(configuration.host)"
        return (origin + path + (query.isEmpty ? "" : "?") + query, headers)
    }

    private func describe(
        _ error: ObjectStoreError,
        of request: BucketRequest,
        attempts: Int
    )
        -> ObjectStoreError
    {
        let target = "\(configuration.root)/\(configuration.prefix)\(request.key ?? "")"
        var described: ObjectStoreError = error
        described.message =
            "\(request.method.rawValue) \(target) at \(configuration.scheme)://\(configuration.host) failed"
            + (attempts > 1 ? " after \(attempts) attempts" : "") + ": \(error.message)"
        return described
    }
}
