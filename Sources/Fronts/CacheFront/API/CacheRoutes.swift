internal import HTTPTypes
internal import Hummingbird
internal import MartletCacheStore
internal import MartletClientCore
internal import MartletController
internal import MartletFormats
internal import MartletModel
public import MartletNodeRuntime
public import MartletOperations
internal import MartletResources

/// The cache's routes under `/api/v1/cache`, for the CLI and the console.
public struct CacheRoutes: APIRoutes {
    private struct Status: Codable {
        struct Node: Codable {
            let name: String
            var partitions = 0
            var keys: Int64 = 0
            var bytes: Int64 = 0
        }

        let nodes: [Node]
        let keys: Int64
    }

    private struct Key: Codable {
        struct Field: Codable {
            let name: BytesField
            let value: BytesField
        }

        let key: BytesField
        let type: String
        let ttlMs: Int64?
        var value: BytesField?
        var fields: [Field]?
    }

    private struct NewValue: Codable {
        let value: BytesInput
        let ttlMs: Int64?
    }

    /// The calls of `SCAN` for one page; a page of a selective pattern may be empty before the last.
    private static let scansPerPage = 64
    private static let keyParameters = ["key", "encoding"]

    let prefixRoutes: PrefixRoutes
    private let cache: LocalCache

    public init(_ node: CacheNode, runtime: NodeRuntime) {
        cache = LocalCache(runtime: runtime)
        prefixRoutes = PrefixRoutes(node: node, cache: cache)
    }

    public func add(to table: inout RouteTable) {
        table.addRead("cache") { _, caller in try await status(for: caller) }
        table.addRead("cache/keys", query: ["match", "limit", "cursor"]) { request, caller in
            try await page(request, for: caller)
        }
        table.addRead("cache/key", query: Self.keyParameters) { request, caller in
            try await read(Self.key(in: request), for: caller)
        }
        table.add(.put, "cache/key", query: Self.keyParameters, takes: NewValue.self) {
            request,
            caller in
            let body = try await request.body(NewValue.self)
            var arguments = [try Self.key(in: request), try body.value.bytes(of: "value")]
            if let ttl = body.ttlMs { arguments += ["px", ByteSlice(String(ttl))] }
            try await cache.run(.set, arguments, as: caller)
            return .done
        }
        table.add(.delete, "cache/key", query: Self.keyParameters) { request, caller in
            let reply = try await cache.run(.del, [Self.key(in: request)], as: caller)
            return try .json(["deleted": reply.integer ?? 0])
        }
        table.add(.delete, "cache/keys", query: Consent.parameters) { request, caller in
            if try Consent(request).isDryRun {
                return try .plan(await prefixRoutes.planFlush(for: caller))
            }
            try await cache.run(.flushall, as: caller)
            return .done
        }
        table.metered(as: .feature) { prefixRoutes.add(to: &$0) }
    }

    private static func key(in request: APIRequest) throws(APIError) -> ByteSlice {
        guard let text = request["key"] else {
            throw APIError(.invalidRequest, "the query parameter key is missing")
        }
        let encoding: BytesEncoding = try request.choice("encoding") ?? .utf8
        return try encoding.decode(text, of: "key")
    }

    /// A durable partition counts for the node that leads it.
    private func status(for caller: Caller) async throws -> Status {
        guard let image = await caller.node.metadata(), !image.cache.members.isEmpty else {
            return Status(nodes: [], keys: 0)
        }
        guard caller.permissions.allows(.describe, onAny: .cacheKey) else {
            throw APIError(.forbidden, "permission denied: this user may not list the cache's keys")
        }
        let stored = try await StoredRules(of: nil, for: caller, prefixRoutes.node, cache)
        let homes = try await TenantUsage(of: stored, as: caller.identity).homes
        let records = homes.compactMap(\.partition).compactMap {
            image.keyspace(named: stored.tenant.qualify($0.keyspaceName))
        }
        let summaries = try await caller.node.summaries(of: records.map { ($0, $0.name) })
        let owner = prefixRoutes.node.state.read { $0.routing(for: stored.tenant.id)?.owner }
        func row(_ id: NodeID) -> Status.Node { Status.Node(name: image.node(id)?.name ?? id.hex) }
        var nodes = Dictionary(uniqueKeysWithValues: image.cache.members.map { ($0, row($0)) })
        for home in homes {
            let summary = summaries.first {
                home.partition != nil && DurablePartition(storedName: $0.name) == home.partition
            }
            let holder = home.partition == nil ? owner : summary.map { NodeID($0.leader) }
            guard let holder, image.member(holder) != nil else { continue }
            nodes[holder, default: row(holder)].partitions += 1
            nodes[holder]?.keys += home.keyCount
            nodes[holder]?.bytes += summary?.knownBytes ?? home.byteCount
        }
        return Status(
            nodes: nodes.values.sorted { $0.name < $1.name },
            keys: homes.reduce(0) { $0 + $1.keyCount }
        )
    }

    private func page(_ request: APIRequest, for caller: Caller) async throws -> Page<BytesField> {
        let (limit, pattern) = (try request.limit, ByteSlice(request["match"] ?? "*"))
        var cursor = try request.cursor ?? "0"
        var keys: [ByteSlice] = []
        for _ in 0..<Self.scansPerPage where keys.count < limit {
            let arguments = [cursor, "match", pattern, "count", ByteSlice(String(limit))]
            let parts = try await cache.run(.scan, arguments, as: caller).elements
            cursor = parts.first?.bytes ?? "0"
            keys += parts.last?.elements.compactMap(\.bytes) ?? []
            if cursor == "0" { break }
        }
        let next = cursor == "0" ? nil : Cursor.text(of: cursor)
        return Page(items: keys.sorted().map { BytesField($0) }, nextCursor: next)
    }

    /// The names and values of a stream's entry, with its ID and a space before each name.
    private static func fields(ofEntry entry: Reply) -> [ByteSlice] {
        let id = (entry.elements.first?.bytes?.array ?? []) + [UInt8(ascii: " ")]
        return (entry.elements.last?.elements.compactMap(\.bytes) ?? []).enumerated().map {
            $0.isMultiple(of: 2) ? ByteSlice(id + $1.array) : $1
        }
    }

    private func read(_ key: ByteSlice, for caller: Caller) async throws -> Key {
        let replies = try await cache.run(
            [(.type, [key]), (.pttl, [key]), (.mget, [key])],
            as: caller.identity,
            from: caller.host,
            on: caller.node
        )
        let ttl = replies[1].integer.flatMap { $0 < 0 ? nil : $0 }
        if let value = replies[2].elements.first?.bytes {
            return Key(key: BytesField(key), type: "string", ttlMs: ttl, value: BytesField(value))
        }
        let readers: [String: LocalCall.Invocation] = [
            "hash": (.hgetall, [key]), "set": (.smembers, [key]),
            "list": (.lrange, [key, "0", "-1"]),
            "zset": (.zrange, [key, "0", "-1", "withscores"]),
            "stream": (.xrange, [key, "-", "+"]),
        ]
        guard case .status(let type) = replies[0], let reader = readers[type] else {
            throw APIError(.notFound, "the key is not in the cache")
        }
        let elements = try await cache.run(reader.command, reader.arguments, as: caller).elements
        let parts =
            type == "stream"
            ? elements.flatMap(Self.fields(ofEntry:)) : elements.compactMap(\.bytes)
        var pairs: [(name: ByteSlice, value: ByteSlice)] =
            switch type {
            case "set": parts.map { ($0, .empty) }
            case "list": parts.enumerated().map { (ByteSlice(String($0)), $1) }
            default: stride(from: 1, to: parts.count, by: 2).map { (parts[$0 - 1], parts[$0]) }
            }
        if type == "hash" || type == "set" { pairs.sort { $0.name < $1.name } }
        let fields = pairs.map { Key.Field(name: BytesField($0.name), value: BytesField($0.value)) }
        return Key(key: BytesField(key), type: type, ttlMs: ttl, fields: fields)
    }
}
