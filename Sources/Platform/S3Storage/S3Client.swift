internal import Crypto
internal import FoundationEssentials
internal import MartletBytes
internal import MartletObjectStorage
internal import MartletOutboundHTTP
internal import MartletXML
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
        if !request.body.isEmpty {
            // Some servers do not check the signed SHA-256, but all check this.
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
                    let pause = policy.backoff(afterAttempt: attempt, elapsed: .now - start)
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
        try await send(request) { (response) throws(ObjectStoreError) in
            if let root = response.document, root.name == name { return root }
            // A slow call sends its status first, so a failing server can only cut the body short.
            throw ObjectStoreError(
                request.isSlow ? .unavailable : .misconfigured,
                "the response is not a \(name) document",
                fix: "check that --object-store-endpoint is the server's S3 port"
            )
        }
    }

    /// Makes one attempt, and a second one if the credentials were rejected and have changed since.
    private func exchange(
        _ request: S3Request,
        payloadHash: String,
        mayRenew: Bool = true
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
            maxBodyBytes: request.dataBytes ?? HTTPTransport.maxDocumentBytes,
            timeout: policy.timeout(forBytes: bytes)
        )
        // A slow call can fail after its status 200 was sent, with an error document as the body.
        if response.isSuccess, !request.isSlow { return response }
        let error = ServiceError(response, secrets: identity.secrets)
        if response.isSuccess, error.code.isEmpty { return response }
        if request.method == .HEAD, response.status == 404 {
            throw ObjectStoreError(.notFound, error.summary)
        }
        if mayRenew, error.rejectsCredentials, await credentials.replace(rejected: identity) {
            return try await exchange(request, payloadHash: payloadHash, mayRenew: false)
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
