internal import Crypto
internal import FoundationEssentials
internal import MartletBytes
internal import MartletObjectStorage
internal import MartletOutboundHTTP
internal import NIOHTTP1

/// One S3 API call.
struct S3Request {
    var method: HTTPMethod

    /// The IAM permission that the call needs, for error messages.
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

/// Signs and sends S3 requests, and retries those that fail transiently.
struct S3Client: Sendable {
    let configuration: S3Configuration
    let policy: RetryPolicy
    let transport: HTTPTransport
    let credentials: CredentialCache

    /// Sends `request` and passes a successful response to `decode`, whose errors are retried too.
    func send<Value>(
        _ request: S3Request,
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
        let payloadHash = RequestSigner.hash(request.body)
        let start = ContinuousClock.now
        var attempt = 1
        while true {
            do {
                return try decode(try await exchange(request, payloadHash: payloadHash))
            } catch {
                guard error.isTransient,
                    let pause = policy.schedule.backoff(
                        afterAttempt: attempt,
                        elapsed: .now - start
                    )
                else { throw describe(error, of: request, attempts: attempt) }
                guard (try? await Task.sleep(for: pause)) != nil else { throw .cancelled }
                attempt += 1
            }
        }
    }

    /// Sends a request whose response has no content of interest.
    func send(_ request: S3Request) async throws(ObjectStoreError) {
        try await send(request) { _ in }
    }

    /// Sends a request whose response is an XML document with the root element `name`.
    func document(
        named name: String,
        _ request: S3Request
    ) async throws(ObjectStoreError) -> XMLTree {
        try await document(named: name, request) { $0 }
    }

    /// Passes the document to `decode`, whose errors are retried too.
    func document<Value>(
        named name: String,
        _ request: S3Request,
        decode: (XMLTree) throws(ObjectStoreError) -> Value
    ) async throws(ObjectStoreError) -> Value {
        try await send(request) { (response) throws(ObjectStoreError) in
            if let root = response.document, root.name == name { return try decode(root) }
            // A server that fails after it has sent the status can only cut the body short.
            let isCut = request.isSlow || response.isTruncatedDocument(named: name)
            throw ObjectStoreError(
                isCut ? .unavailable : .misconfigured,
                "the response is not a \(name) document",
                fix: "check that --object-store-endpoint is the server's S3 port"
            )
        }
    }

    /// Makes one attempt, and a second one if the credentials were rejected and have changed since.
    ///
    /// A HEAD request is also repeated after status 400, which may be a RequestTimeout without its code.
    private func exchange(
        _ request: S3Request,
        payloadHash: String,
        mayRepeat: Bool = true
    )
        async throws(ObjectStoreError) -> OutboundResponse
    {
        let identity = try await credentials.current()
        let path = configuration.path(of: request.key)
        let query = RequestSigner.encode(query: request.query)
        let headers = RequestSigner(credentials: identity, region: configuration.region).sign(
            method: request.method.rawValue,
            path: path,
            query: query,
            headers: request.headers,
            payloadHash: payloadHash,
            at: .now
        )
        let bytes = request.isSlow ? .max : request.body.count + (request.dataBytes ?? 0)
        let response = try await transport.send(
            request.method,
            to:
                "\(configuration.scheme)://\(configuration.host)\(path)\(query.isEmpty ? "" : "?")\(query)",
            headers: headers,
            body: request.body,
            maxBodyBytes: max(
                request.dataBytes ?? HTTPTransport.maxDocumentBytes,
                ServiceError.maxBytes
            ),
            timeout: policy.timeout(forBytes: bytes)
        )
        if response.isSuccess, !request.mayHaveFailed(despite: response) { return response }
        let error = ServiceError(response, secrets: identity.secrets)
        if response.isSuccess, error.code.isEmpty { return response }
        if request.method == .HEAD, response.status == 404 {
            throw ObjectStoreError(.notFound, error.summary)
        }
        if mayRepeat, error.rejectsCredentials {
            let isRenewed = await credentials.replace(rejected: identity)
            if isRenewed || request.method == .HEAD && response.status == 400 {
                return try await exchange(request, payloadHash: payloadHash, mayRepeat: false)
            }
        }
        throw error.objectStoreError(action: request.action)
    }

    private func describe(
        _ error: ObjectStoreError,
        of request: S3Request,
        attempts: Int
    )
        -> ObjectStoreError
    {
        let target = "s3://\(configuration.bucket)/\(configuration.prefix)\(request.key ?? "")"
        let message =
            "\(request.method.rawValue) \(target) at \(configuration.scheme)://\(configuration.host) failed"
            + (attempts > 1 ? " after \(attempts) attempts" : "") + ": \(error.message)"
        return ObjectStoreError(error.kind, message, fix: error.fix)
    }
}
