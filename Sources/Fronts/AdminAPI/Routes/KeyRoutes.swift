internal import HTTPTypes
internal import Hummingbird
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletModel
internal import MartletOperations
internal import MartletResources

/// Reading, changing and watching keys.
enum KeyRoutes {
    private struct NewValue: Codable { let value: BytesInput }

    static func add(to table: inout RouteTable) {
        let (keyPath, key) = ("keyspaces/{name}/key", ["key", "encoding"])
        let conditional = key + ["if_revision"]
        addPaged(&table, "keys", ["prefix", "delimiter", "encoding"]) { request, keys, from, id in
            var list = try await keys.list(
                prefix: request.bytes("prefix"),
                delimiter: TextSearch(request["delimiter"] ?? "", ignoresCase: false),
                from: from,
                limit: request.limit
            )
            list.keyspaceId = id
            return list
        }
        table.addRead(keyPath, query: key + ["revision"]) { request, caller in
            let keys = try await browser(request, caller)
            let revision = try request.integer("revision", in: 1...APILimits.integerMax) ?? 0
            guard let found = try await keys.read(request.key, at: revision) else { throw missing }
            return KeyView(found, isPreview: false)
        }
        table.add(.put, keyPath, query: conditional, takes: NewValue.self) { request, caller in
            let keys = try await browser(request, caller)
            let value = try await request.body(NewValue.self).value.bytes(of: "value")
            if KeyspaceName.isSystem(try request.path()), SystemValueCheck.rejects(value) {
                throw APIError(.invalidRequest, SystemValueCheck.problem)
            }
            return try .json([
                "revision": await put(request.key, value, if: request.expectation, keys.client)
            ])
        }
        table.add(.delete, keyPath, query: conditional + Consent.parameters) { request, caller in
            try await delete(request, browser(request, caller).client)
        }
        table.add(
            .post,
            "keyspaces/{name}/revert",
            takes: KeyRevertRoute.Body.self,
            returns: KeyRevertRoute.Outcome.self
        ) {
            try await KeyRevertRoute.respond(to: $0, browser($0, $1).client.history)
        }
        addPaged(&table, "deleted", ["prefix", "encoding"]) { request, keys, from, _ in
            try await keys.deleted(
                prefix: request.bytes("prefix"),
                from: from,
                limit: request.limit
            )
        }
        addPaged(&table, "history", key) { request, keys, from, _ in
            try await keys.history(of: request.key, from: from, limit: request.limit)
        }
        let feed = ["after", "keyspace_id", "prefix", "encoding", "wait_ms"]
        table.addRead("keyspaces/{name}/changes", query: feed) { try await changes($0, $1) }
    }

    private static let changed = APIError(.conflict, "the key has changed since it was read")
    private static let missing = APIError(.notFound, "there is no such key")

    /// Adds a list whose cursors are bound to the keyspace.
    private static func addPaged<Page: KeyspacePage>(
        _ table: inout RouteTable,
        _ path: String,
        _ query: [String],
        _ read:
            @escaping @Sendable (APIRequest, KeyBrowser, _ position: ByteSlice?, _ id: String?)
            async throws -> Page
    ) {
        let query = query + ["limit", "cursor"]
        table.addRead("keyspaces/{name}/" + path, query: query) { request, caller in
            let keys = try await browser(request, caller)
            let identity = KeyspaceIdentity(name: try request.path(), caller: caller)
            return try await identity.page(at: request["cursor"]) {
                try await read(request, keys, $0, $1)
            }
        }
    }

    private static func browser(_ request: APIRequest, _ caller: Caller) async throws -> KeyBrowser
    {
        let name = try request.path()
        // The name goes into a header, and another tenant's keys are never readable.
        guard KeyspaceName.isUsable(name) else {
            throw APIError(.notFound, "your tenant has no keyspace '\(name)'")
        }
        let permissions = caller.permissions
        return try await KeyBrowser(
            client: caller.client.keyspace(name),
            grantedPrefixes: permissions.allows(.read, .keyspace(name))
                ? [] : permissions.keyPrefixes(allowing: .read, in: name)
        )
    }

    private static func changes(
        _ request: APIRequest,
        _ caller: Caller
    ) async throws -> KeyBrowser.Changes {
        let keys = try await browser(request, caller)
        guard let after = try request.integer("after", in: 0...APILimits.integerMax) else {
            throw APIError(.invalidRequest, "the query parameter after is missing")
        }
        // Every keyspace begins at revision 1; a later one means nothing in another keyspace.
        let expected = request["keyspace_id"]
        guard expected != nil || after <= 1 else {
            throw APIError(.invalidRequest, "give the keyspace_id of the key list along with after")
        }
        let changes = try await keys.changes(
            after: after,
            prefix: request.bytes("prefix"),
            wait: request.wait
        )
        let identity = KeyspaceIdentity(name: try request.path(), caller: caller)
        if let expected, try await identity.isReplaced(since: expected) {
            throw APIError(.compacted, "the keyspace has been replaced: list the keys again")
        }
        return changes
    }

    /// A plain put would detach the key from its lease, and so keep it from ever expiring.
    private static func put(
        _ key: ByteSlice,
        _ value: ByteSlice,
        if expected: Compare?,
        _ client: any KeyspaceAPI
    ) async throws -> Int64 {
        // One transaction for both cases would carry the value twice, and so halve its limit.
        for _ in 0..<Limits.putAttempts {
            let found = try await client.call(RangeRequest(key: key, countOnly: true))
            let exists = found.count > 0
            let same = Compare(
                result: exists ? .greater : .equal,
                target: .mod,
                key: key,
                targetUnion: .modRevision(0)
            )
            let put = RequestOp(
                request: .requestPut(PutRequest(key: key, value: value, ignoreLease: exists))
            )
            let request = TxnRequest(compare: [same, expected].compactMap(\.self), success: [put])
            let response = try await client.call(request)
            if response.succeeded { return response.header?.revision ?? 0 }
            guard expected == nil else { break }
        }
        throw changed
    }

    private static func delete(
        _ request: APIRequest,
        _ client: any KeyspaceAPI
    ) async throws -> Response {
        let (key, consent) = (try request.key, try Consent(request))
        var plan = try KeyScope(key, isPrefix: false).deletionPlan(in: request.path(), count: nil)
        var operation = RequestOp(request: .requestDeleteRange(DeleteRangeRequest(key: key)))
        if try !consent.approve(&plan) {
            // Both branches are authorized, and without a comparison the second never runs.
            let count = RequestOp(request: .requestRange(RangeRequest(key: key, countOnly: true)))
            operation.request = .requestTxn(TxnRequest(success: [count], failure: [operation]))
        }
        let txn = TxnRequest(
            compare: try request.expectation.map { [$0] } ?? [],
            success: [operation]
        )
        let response = try await client.call(txn)
        guard response.succeeded else { throw changed }
        switch response.responses.first?.response {
        case .responseDeleteRange(let result) where result.deleted > 0: return .done
        case .responseTxn(let preview):
            guard case .responseRange(let found) = preview.responses.first?.response,
                found.count > 0
            else { throw missing }
            return try .plan(plan)
        default: throw missing
        }
    }
}

extension Compare {
    fileprivate static func modRevision(_ revision: Int64, of key: ByteSlice) -> Compare {
        Compare(result: .equal, target: .mod, key: key, targetUnion: .modRevision(revision))
    }
}

extension APIRequest {
    fileprivate func bytes(_ name: String) throws(APIError) -> ByteSlice {
        try (choice("encoding") ?? BytesEncoding.utf8).decode(self[name] ?? "", of: name)
    }

    fileprivate var key: ByteSlice {
        get throws(APIError) {
            let key = try bytes("key")
            guard !key.isEmpty else {
                throw APIError(.invalidRequest, "the query parameter key is missing")
            }
            return key
        }
    }

    fileprivate var expectation: Compare? {
        get throws(APIError) {
            guard let revision = try integer("if_revision", in: 0...APILimits.integerMax) else {
                return nil
            }
            return .modRevision(revision, of: try key)
        }
    }
}
