internal import MartletCacheStore
internal import MartletController
internal import MartletFormats
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// The reachable nodes as `CLUSTER` shows them: one shard, so that a client lists each key once.
///
/// Every node serves every key, and so redirects nothing. All nodes name the same primary to a tenant.
struct ClusterView {
    private struct Member {
        let id: String
        let host: String
        let port: Int
    }

    /// Libraries that send `CLUSTER` to any server, and refuse commands on several slots if it answers.
    private static let probingLibraries = ["SE.Redis", "rueidis"]

    /// The primary is first.
    private var members: [Member]
    private let ownID: String
    private let isEncrypted: Bool

    /// Writes the reply, or returns the call that gets it.
    static func execute(
        _ request: Request,
        of client: ClientState,
        _ reply: inout RESPWriter
    ) throws(CommandError) -> Round.Call? {
        let (word, library) = (request.keyword(1), client.library["lib-name"] ?? "")
        let isProbe =
            library == "valkey"
            || probingLibraries.contains { library.hasPrefix($0) || client.name.contains($0) }
        guard !isProbe, client.database == 0 else {
            throw CommandError("ERR This instance has cluster support disabled")
        }
        let (ownID, listener) = (id(of: client.front.context.shard.node), client.access.listener)
        switch (word, request.count) {
        case ("keyslot", 3): reply.integer(HashSlot.of(request[2]))
        case ("myid", 2): reply.text(ownID)
        case ("slots", 2), ("shards", 2), ("nodes", 2), ("info", 2):
            let words = [ByteSlice(listener.name), listener.isEncrypted ? "tls" : .empty]
            let question = BusFrame(verb: .endpoint, words: words)
            let tenant = Int(client.access.identity.tenant.number)
            return client.ask(question, in: reply.version) { answers, reply in
                var members = answers.sorted().compactMap { answer -> Member? in
                    let parts = answer.decoded.elements.compactMap(\.bytes).map(\.text)
                    guard parts.count == 3, let port = Int(parts[2]) else { return nil }
                    let host = parts[1].isEmpty ? listener.localHost : parts[1]
                    return Member(id: parts[0], host: host, port: port)
                }
                guard !members.isEmpty else { return reply.error(.noMembers) }
                members.swapAt(0, tenant % members.count)
                ClusterView(members: members, ownID: ownID, isEncrypted: listener.isEncrypted)
                    .write(word, into: &reply)
            }
        default: try reply.help(request, served: "SLOTS SHARDS NODES INFO KEYSLOT MYID")
        }
        return nil
    }

    /// This node's listener with the asker's name and encryption, unless the node cannot serve.
    static func answer(_ question: BusFrame, on front: CacheFront) -> [ByteSlice] {
        guard question.words.count == 2, front.isTrusted, !front.isShuttingDown,
            let listener = front.node.settings.listeners.first(where: {
                $0.name == question.words[0].text && $0.isEncrypted != question.words[1].isEmpty
            })
        else { return [] }
        let parts = [id(of: front.context.shard.node), listener.host, String(listener.port)]
        return [RESPWriter.encode { $0.bulks(parts.map { ByteSlice($0) }) }]
    }

    private static func id(of node: NodeID) -> String {
        let digits = String(node.number, radix: 16)
        return String(repeating: "0", count: 40 - digits.count) + digits
    }

    private func write(_ subcommand: Keyword, into reply: inout RESPWriter) {
        let lastSlot = HashSlot.count - 1
        switch subcommand {
        case "slots":
            reply.array(1)
            reply.array(2 + members.count)
            for slot in [0, lastSlot] { reply.integer(slot) }
            for member in members {
                reply.array(4)
                reply.text(member.host)
                reply.integer(member.port)
                reply.text(member.id)
                reply.map(0)
            }
        case "shards":
            reply.array(1)
            reply.map(2)
            reply.text("slots")
            reply.array(2)
            for slot in [0, lastSlot] { reply.integer(slot) }
            reply.text("nodes")
            reply.array(members.count)
            for (index, member) in members.enumerated() {
                let role = index == 0 ? "master" : "replica"
                reply.map(7)
                reply.pairs(["id": member.id, "ip": member.host, "endpoint": member.host])
                reply.pairs([
                    isEncrypted ? "tls-port" : "port": member.port, "replication-offset": 0,
                ])
                reply.pairs(["role": role, "health": "online"])
            }
        case "nodes":
            let lines = members.enumerated().map { index, member in
                let (own, role) = (
                    member.id == ownID ? "myself," : "", index == 0 ? "master" : "slave"
                )
                let rest =
                    index == 0
                    ? "- 0 0 1 connected 0-\(lastSlot)" : "\(members[0].id) 0 0 1 connected"
                return "\(member.id) \(member.host):\(member.port)@0 \(own)\(role) \(rest)\n"
            }
            reply.verbatim(lines.joined())
        default:
            let fields = [
                "state:ok", "slots_assigned:\(HashSlot.count)", "slots_ok:\(HashSlot.count)",
                "slots_pfail:0", "slots_fail:0", "known_nodes:\(members.count)", "size:1",
                "current_epoch:1", "my_epoch:1",
            ]
            reply.verbatim(fields.map { "cluster_\($0)\r\n" }.joined())
        }
    }
}
