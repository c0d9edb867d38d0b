internal import HTTPTypes
internal import Hummingbird
internal import MartletController
internal import MartletEnvironment
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletOperations

/// Creates, lists and deletes join tokens, for cluster admins.
struct JoinTokenRoutes: APIRoutes {
    private struct NewJoinToken: Codable {
        let ttlMs: Int64
        let uses: Int
    }

    private struct JoinTokenView: Codable {
        let id: String
        let expiresMs: Int64
        let usesLeft: Int
        var token: String?
        var address: String?

        init(_ record: JoinTokenRecord) {
            (id, expiresMs, usesLeft) = (record.id, record.expiresMs, record.usesLeft)
        }
    }

    let host: JoinHost

    func add(to table: inout RouteTable) {
        table.addList("join-tokens", by: { $0.id }) { _, caller -> [JoinTokenView] in
            let now = Runtime.wallMilliseconds
            return try await caller.client.perform(ListJoinTokens()).filter { now < $0.expiresMs }
                .map(JoinTokenView.init)
        }
        table.add(.post, "join-tokens", takes: NewJoinToken.self, returns: JoinTokenView.self) {
            let existing = try await $1.client.perform(ListJoinTokens())
            let wanted = try await $0.body(NewJoinToken.self)
            return try .json(await create(wanted, besides: existing, for: $1), status: .created)
        }
        table.add(.delete, "join-tokens/{name}") { request, caller in
            let id = try request.path()
            let found = try await caller.client.perform(ListJoinTokens()).filter { $0.id == id }
            guard !found.isEmpty else { throw APIError(.notFound, "there is no such join token") }
            try await caller.client.perform(
                ChangeJoinTokens(action: "DeleteJoinToken", removed: found)
            )
            return .done
        }
    }

    private func create(
        _ wanted: NewJoinToken,
        besides existing: [JoinTokenRecord],
        for caller: Caller
    ) async throws -> JoinTokenView {
        guard (1...JoinTokenRecord.lifetimeMillisecondsMax).contains(wanted.ttlMs),
            (1...JoinTokenRecord.usesMax).contains(wanted.uses)
        else {
            throw APIError(
                .invalidRequest,
                "a join token lasts up to 7 days, and has 1 to \(JoinTokenRecord.usesMax) uses"
            )
        }
        let now = Runtime.wallMilliseconds
        let expired = existing.filter { $0.expiresMs <= now }
        guard existing.count - expired.count < JoinTokenRecord.countMax else {
            throw APIError(
                .conflict,
                "the cluster has \(JoinTokenRecord.countMax) join tokens: delete one, or let it expire"
            )
        }
        let token = JoinToken(pinning: try host.authority(.client).bundle)
        let record = JoinTokenRecord(token, expiresMs: now + wanted.ttlMs, uses: wanted.uses)
        var view = JoinTokenView(record)
        (view.token, view.address) = (token.text, try host.address())
        try await caller.client.perform(
            ChangeJoinTokens(action: "CreateJoinToken", stored: [record], removed: expired)
        )
        return view
    }
}
