internal import MartletCacheStore
internal import MartletController
internal import MartletFormats
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

/// `CLIENT`, whose `LIST`, `KILL` and `UNBLOCK` reach the connections of all nodes.
///
/// A client sees those of its own user, or all of its tenant's if it may alter the cache.
struct ClientCommands {
    private static let served =
        "ID INFO LIST KILL UNBLOCK GETNAME SETNAME SETINFO REPLY NO-EVICT NO-TOUCH CAPA GETREDIR"

    let client: ClientState

    /// Writes the reply, or returns the call that gets it.
    func execute(_ request: Request, _ reply: inout RESPWriter) throws(CommandError) -> Round.Call?
    {
        switch (request.excerpt(1).lowercased(), request.count) {
        case ("id", 2): reply.integer(client.clusterID)
        case ("info", 2): reply.verbatim(client.line)
        case ("getname", 2): reply.bulk(client.name.isEmpty ? nil : ByteSlice(client.name))
        case ("getredir", 2): reply.integer(-1)
        case ("list", _), ("kill", 3...), ("unblock", 3...4):
            return try askEveryNode(request, in: reply.version)
        case ("reply", 3):
            switch request.keyword(2) {
            case "on": client.replies = .on
            case "off": client.replies = .off
            case "skip": if client.replies != .off { client.replies = .skipsNext }
            default: throw .syntax
            }
            if client.replies == .on { reply.ok() }
        case ("tracking", 3...) where request.keyword(2) != "off", ("caching", _):
            throw CommandError(
                "ERR CLIENT TRACKING is not supported: turn off the client's local cache"
            )
        case ("tracking", 3...), ("capa", 3...): reply.ok()
        case (let word, _):
            guard try set(word, request) else {
                try reply.help(request, served: Self.served)
                return nil
            }
            reply.ok()
        }
        return nil
    }

    /// Returns false unless the request sets a property of the connection.
    private func set(_ word: String, _ request: Request) throws(CommandError) -> Bool {
        switch (word, request.count) {
        case ("setname", 3): client.name = try ClientState.validName(request[2])
        case ("setinfo", 4):
            let field = request.excerpt(2).lowercased()
            guard client.library[field] != nil else {
                throw CommandError("ERR Unrecognized option '\(request.excerpt(2))'")
            }
            client.library[field] = try ClientState.validName(request[3], as: request.excerpt(2))
        case ("no-evict", 3), ("no-touch", 3):
            guard ["on", "off"].contains(request.keyword(2)) else { throw .syntax }
            let flag: Character = word == "no-evict" ? "e" : "T"
            client.flags.removeAll { $0 == flag }
            if request.keyword(2) == "on" { client.flags.append(flag) }
        default: return false
        }
        return true
    }

    private func askEveryNode(
        _ request: Request,
        in version: RESPVersion
    ) throws(CommandError) -> Round.Call {
        _ = try Filter(request, caller: 0)
        let (access, verb) = (client.access, request.keyword(1))
        let isByAddress = verb == "kill" && request.count == 3
        let user = access.mayAlterCache ? "" : "=" + (access.identity.user ?? "")
        let words = [ByteSlice(user), ByteSlice(String(client.clusterID))]
        let question = BusFrame(
            verb: .clients,
            tenant: access.identity.tenant,
            words: words + request.compacted.arguments
        )
        return client.ask(question, in: version) { lines, reply in
            if verb == "list" { return reply.verbatim(lines.map(\.text).joined()) }
            guard isByAddress else { return reply.integer(lines.count) }
            lines.isEmpty ? reply.error("ERR No such client") : reply.ok()
        }
    }

    /// Acts on one shard's connections, and returns a line for each.
    static func answer(_ question: BusFrame, on front: CacheFront) -> [ByteSlice] {
        let request = Request(Array(question.words.dropFirst(2)))
        guard request.count > 1, front.isTrusted, let caller = question.words[1].integer,
            let filter = try? Filter(request, caller: Int(caller))
        else { return [] }
        let (user, now) = (question.words[0], front.node.now())
        return front.sessions.valuesByKey.compactMap { source in
            guard let session = source as? CacheSession, !session.isClosing,
                let interpreter = session.interpreter,
                case let (client, access) = (interpreter.client, interpreter.access),
                access.refresh(at: now), access.rejection == nil,
                access.identity.tenant == question.tenant,
                user.isEmpty || user == ByteSlice("=" + (access.identity.user ?? "")),
                filter.matches(client)
            else { return nil }
            let line = ByteSlice(client.line)
            if request.keyword(1) == "unblock" {
                return interpreter.unblock(withError: filter.isError) ? line : nil
            }
            guard request.keyword(1) == "kill" else { return line }
            if client.clusterID == caller { client.isLeaving = true } else { session.close() }
            return line
        }
    }
}

/// The connections that a `CLIENT LIST`, `KILL` or `UNBLOCK` means.
private struct Filter {
    /// The values that some fields of `CLIENT LIST` may have.
    private var fields: [String: Set<String>] = [:]
    private var type: Keyword?
    private var ageMin: Int64 = 0
    private var skipped: Int?
    private(set) var isError = false

    init(_ request: Request, caller: Int) throws(CommandError) {
        switch request.keyword(1) {
        case "unblock" where request.count > 2:
            fields["id"] = [String(try request.integer(2))]
            isError = request.count == 4 && request.keyword(3) == "error"
            guard request.count == 3 || isError || request.keyword(3) == "timeout" else {
                throw CommandError("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
            }
        case "kill" where request.count == 3: fields["addr"] = [request[2].text]
        default:
            if request.keyword(1) == "kill" { skipped = caller }
            var index = 2
            while index < request.count { try readOption(of: request, at: &index, caller: caller) }
        }
    }

    func matches(_ client: ClientState) -> Bool {
        client.clusterID != skipped && client.ageSeconds >= ageMin
            && (type == nil || type == (client.subscriber.isSubscribed ? "pubsub" : "normal"))
            && client.fields.allSatisfy { fields[$0.name]?.contains($0.value) ?? true }
    }

    private mutating func readOption(
        of request: Request,
        at index: inout Int,
        caller: Int
    ) throws(CommandError) {
        guard index + 1 < request.count else { throw .syntax }
        let (option, position) = (request.excerpt(index).lowercased(), index + 1)
        index += 2
        switch option {
        case "id":
            while index < request.count, request[index].integer != nil { index += 1 }
            let ids = (position..<index).map { request[$0].integer ?? 0 }
            guard ids.allSatisfy({ $0 > 0 }) else {
                throw CommandError("ERR client-id should be greater than 0")
            }
            fields["id"] = Set(ids.map { String($0) })
        case "type":
            let known: [Keyword] = ["normal", "pubsub", "master", "primary", "replica", "slave"]
            guard known.contains(request.keyword(position)) else {
                throw CommandError("ERR Unknown client type '\(request.excerpt(position))'")
            }
            type = request.keyword(position)
        case "skipme":
            guard ["yes", "no"].contains(request.keyword(position)) else { throw .syntax }
            skipped = request.keyword(position) == "yes" ? caller : nil
        case "maxage":
            ageMin = try request.integer(position)
            guard ageMin > 0 else { throw CommandError("ERR maxage should be greater than 0") }
        case "addr", "laddr", "user", "name", "db", "lib-name", "lib-ver":
            fields[option] = [request[position].text]
        default: throw .syntax
        }
    }
}
