internal import AsyncHTTPClient
internal import FoundationEssentials
public import MartletModel
internal import MartletRemote
internal import MartletResilience
internal import NIOCore
internal import NIOHTTP1
internal import NIOSSL

/// A client of one API server.
///
/// Its calls throw `KubernetesError` if the server rejects them, and the HTTP client's errors otherwise.
public struct KubernetesClient: Sendable {
    private struct PartialObject: Decodable { let metadata: ObjectMeta }

    private struct Page<Object: Decodable>: Decodable {
        struct Metadata: Decodable {
            let resourceVersion: String
            let `continue`: String?
        }

        let metadata: Metadata
        let items: [Object]
    }

    static let responseBytesMax = 256 << 20
    private static let pageSize = 200

    /// Far more levels of lists and objects than any valid object has.
    private static let depthMax = 64
    private static let requestTimeout = Duration.seconds(30)

    /// The server ends each watch after this long, so a longer silence means a dead connection.
    ///
    /// The range keeps watches that began together from ending together.
    private static let watchSeconds: ClosedRange<Int64> = 180...300

    /// The lists, and the watches without a response, that informers have in progress.
    ///
    /// Hundreds start at once when the server returns, which must not delay the lease's renewal.
    private static let startsMax = 8

    private let configuration: KubernetesConfiguration

    /// Watches have connections of their own, so that they never hold up another request.
    private let requests: ConnectionPool
    private let watches: ConnectionPool
    private let starts = Bulkhead(maxConcurrent: startsMax, maxQueued: .max)

    /// The field manager of writes, and the source of events.
    private let component: String

    /// Runs `body` with a client, and then closes its connections.
    public static func with(
        _ configuration: KubernetesConfiguration,
        component: String,
        _ body: (KubernetesClient) async throws -> Void
    ) async throws {
        var options = OutboundClient.Options()
        options.tls = configuration.tls
        options.connectTimeout = .seconds(5)
        options.retriesConnecting = true
        options.idleTimeout = .seconds(watchSeconds.upperBound + 30)
        let client = Self(
            configuration: configuration,
            requests: try ConnectionPool(to: configuration.server, options: options),
            watches: try ConnectionPool(to: configuration.server, options: options),
            component: component
        )
        defer { for pool in [client.requests, client.watches] { pool.close() } }
        try await body(client)
    }

    /// Returns nil if the object does not exist.
    public func get<Object: KubernetesObject>(
        _: Object.Type,
        _ key: ObjectKey
    ) async throws -> Object? {
        try await ifFound { try await send(.GET, Object.type.path(of: key)) }.map(Self.decode)
    }

    /// Returns nil if the object does not exist.
    public func metadata(of type: ResourceType, _ key: ObjectKey) async throws -> ObjectMeta? {
        try await ifFound { try await send(.GET, type.path(of: key)) }.map(Self.metadata)
    }

    public func isDeleting(namespace name: String) async throws -> Bool {
        struct Namespace: Decodable { let status: Status }
        struct Status: Decodable { let phase: String }
        let found: Namespace = try Self.decode(
            await send(.GET, "/api/v1/namespaces/\(name.percentEncoded)")
        )
        return found.status.phase == "Terminating"
    }

    /// Reads a collection in pages; a nil namespace selects all.
    public func list<Object: KubernetesObject>(
        _: Object.Type,
        in namespace: String?,
        selector: String? = nil
    ) async throws -> (items: [Object], version: String) {
        var items: [Object] = []
        var next: String?
        while true {
            let query = ["labelSelector": selector, "limit": "\(Self.pageSize)", "continue": next]
            let page: Page<Object> = try Self.decode(
                await send(.GET, Object.type.path(in: namespace), query)
            )
            items += page.items
            next = page.metadata.continue
            if next?.isEmpty != false { return (items, page.metadata.resourceVersion) }
        }
    }

    /// Lists a collection in order to watch it, in turn with the other informers.
    func listForWatch<Object: KubernetesObject>(
        _: Object.Type,
        in namespace: String?,
        selector: String?
    ) async throws -> (items: [Object], version: String) {
        try await starts.run { _ in try await list(Object.self, in: namespace, selector: selector) }
    }

    /// Passes on the changes after a version until the server ends the watch.
    func watch<Object: KubernetesObject>(
        in namespace: String?,
        selector: String?,
        after version: String,
        _ receive: (WatchEvent<Object>) async -> Void
    ) async throws {
        let query = [
            "watch": "true", "allowWatchBookmarks": "true", "labelSelector": selector,
            "resourceVersion": version, "timeoutSeconds": "\(Int64.random(in: Self.watchSeconds))",
        ]
        let path = Object.type.path(in: namespace)
        let (response, stream) = try await starts.run { _ in
            try await open(request(.GET, path, query), in: watches)
        }
        try await stream.finish {
            var decoder = WatchDecoder<Object>()
            for try await chunk in response.body {
                decoder.append(chunk.readableBytesView)
                while let event = try decoder.next() { await receive(event) }
            }
        }
    }

    /// Creates an object; it fails with a conflict if one of that name exists.
    public func create(_ manifest: ObjectManifest) async throws {
        let path = manifest.type.path(in: manifest.key.namespace)
        _ = try await send(.POST, path, ["fieldManager": component], Self.encode(manifest))
    }

    /// Creates or updates an object by server-side apply, and takes over the fields that it sets.
    public func apply(_ manifest: ObjectManifest, isDryRun: Bool = false) async throws {
        _ = try await send(
            .PATCH,
            manifest.type.path(of: manifest.key),
            ["fieldManager": component, "force": "true", "dryRun": isDryRun ? "All" : nil],
            Self.encode(manifest),
            as: "application/apply-patch+yaml"
        )
    }

    /// Replaces an object's status; it fails with a conflict if the object has changed since it was read.
    public func setStatus<Object: KubernetesObject>(
        _ status: some Encodable,
        of object: Object
    ) async throws -> ObjectMeta {
        let body: JSONValue = ["status": try Self.decode(Self.encode(status)) as JSONValue]
        var manifest = ObjectManifest(Object.type, object.key, body)
        manifest.resourceVersion = object.metadata.resourceVersion
        let path = Object.type.path(of: object.key) + "/status"
        return try Self.metadata(
            await send(.PUT, path, ["fieldManager": component], Self.encode(manifest))
        )
    }

    /// Sends a JSON merge patch; it fails with a conflict if the object has changed since it was read.
    @discardableResult
    public func patch<Object: KubernetesObject>(
        _ object: Object,
        metadata: JSONValue = [:],
        spec: JSONValue? = nil
    ) async throws -> ObjectMeta {
        var fields = metadata.fields
        fields["resourceVersion"] = object.metadata.resourceVersion.map(JSONValue.string)
        let response = try await send(
            .PATCH,
            Object.type.path(of: object.key),
            ["fieldManager": component],
            Self.encode(["metadata": .fields(fields), "spec": spec] as JSONValue),
            as: "application/merge-patch+json"
        )
        return try Self.metadata(response)
    }

    /// Adds or removes one finalizer, and returns the object's new metadata.
    @discardableResult
    public func setFinalizer(
        _ name: String,
        isPresent: Bool,
        on object: some KubernetesObject
    ) async throws -> ObjectMeta {
        let old = object.metadata.finalizers ?? []
        guard old.contains(name) != isPresent else { return object.metadata }
        let new = isPresent ? old + [name] : old.filter { $0 != name }
        return try await patch(object, metadata: ["finalizers": .array(new.map(JSONValue.string))])
    }

    /// Deletes exactly this object, and never a successor of the same name.
    public func delete<Object: KubernetesObject>(_ object: Object) async throws {
        let options = ["preconditions": ["uid": object.metadata.uid ?? ""]]
        _ = try await ifFound {
            try await send(.DELETE, Object.type.path(of: object.key), [:], Self.encode(options))
        }
    }

    /// Records an event, which `kubectl describe` shows.
    public func record<Object: KubernetesObject>(
        reason: String,
        message: String,
        isWarning: Bool,
        about object: Object
    ) async throws {
        let now = JSONValue.string(Date().ISO8601Format())
        var subject = object.ownerReference.fields
        (subject["controller"], subject["namespace"]) = (nil, .string(object.key.namespace))
        let body: JSONValue = [
            "involvedObject": .fields(subject), "reason": .string(reason),
            "message": .string(String(message.prefix(Condition.messageLengthMax))),
            "type": .string(isWarning ? "Warning" : "Normal"),
            "source": ["component": .string(component)],
            "firstTimestamp": now, "lastTimestamp": now, "count": 1,
        ]
        let name = "\(object.metadata.uid ?? "event").\(UInt64.random(in: 0...UInt64.max))"
        try await create(ObjectManifest(.event, ObjectKey(object.key.namespace, name), body))
    }
}

extension KubernetesClient {
    static func decode<Value: Decodable>(_ data: Data) throws -> Value {
        // The API server stores 10,000 levels, and one such object must not make every list fail.
        var decoder = BoundedDecoder()
        decoder.options.depthMax = .max
        decoder.options.keptDepthMax = depthMax
        return try decoder.decode(Value.self, from: data)
    }

    private static func metadata(_ data: Data) throws -> ObjectMeta {
        (try decode(data) as PartialObject).metadata
    }

    private static func encode(_ value: some Encodable) throws -> Data {
        let encoder = JSONEncoder()
        encoder.dateEncodingStrategy = .iso8601
        // Apply patches are parsed as YAML, which may reject `\/`.
        encoder.outputFormatting = .withoutEscapingSlashes
        return try encoder.encode(value)
    }

    private func ifFound(_ body: () async throws -> Data) async throws -> Data? {
        do {
            return try await body()
        } catch {
            guard (error as? KubernetesError)?.isNotFound == true else { throw error }
            return nil
        }
    }

    private func request(
        _ method: HTTPMethod,
        _ path: String,
        _ query: [String: String?]
    ) throws -> HTTPClientRequest {
        let pairs = query.compactMap { name, value in value.map { "\(name)=\($0.percentEncoded)" } }
        let suffix = pairs.isEmpty ? "" : "?" + pairs.sorted().joined(separator: "&")
        var request = HTTPClientRequest(url: configuration.server + path + suffix)
        request.method = method
        request.headers = ["Accept": "application/json", "User-Agent": component]
        if let authorization = try configuration.authorization() {
            request.headers.add(name: "Authorization", value: authorization)
        }
        return request
    }

    /// Returns a successful response, whose body must be read in the stream's `finish`.
    private func open(
        _ request: HTTPClientRequest,
        in pool: ConnectionPool
    ) async throws -> (HTTPClientResponse, ConnectionPool.Stream) {
        let (response, stream) = try await pool.open(request, timeout: Self.requestTimeout)
        guard response.status.code >= 300 else { return (response, stream) }
        let body = try await stream.finish {
            try await response.body.collect(upTo: Self.responseBytesMax)
        }
        let status: KubernetesError? = try? Self.decode(Data(body.readableBytesView))
        throw status ?? KubernetesError(code: Int(response.status.code), message: nil)
    }

    private func send(
        _ method: HTTPMethod,
        _ path: String,
        _ query: [String: String?] = [:],
        _ body: Data? = nil,
        as contentType: String = "application/json"
    ) async throws -> Data {
        var request = try request(method, path, query)
        if let body {
            request.headers.add(name: "Content-Type", value: contentType)
            request.body = .bytes(Array(body))
        }
        return try await Deadline(Self.requestTimeout).run { [request] _ in
            let (response, stream) = try await open(request, in: requests)
            return try await stream.finish {
                Data(try await response.body.collect(upTo: Self.responseBytesMax).readableBytesView)
            }
        }
    }
}
