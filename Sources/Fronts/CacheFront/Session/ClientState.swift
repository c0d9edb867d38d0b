internal import MartletCacheStore
internal import MartletController
internal import MartletFormats
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// The arguments of `HELLO`.
struct Hello {
    var version: RESPVersion?
    var login: (user: ByteSlice, secret: ByteSlice)?
    var name: String?

    init(_ request: Request) throws(CommandError) {
        guard request.count > 1 else { return }
        guard let number = request[1].integer else {
            throw CommandError("ERR Protocol version is not an integer or out of range")
        }
        version = UInt8(exactly: number).flatMap(RESPVersion.init)
        guard version != nil else { throw CommandError("NOPROTO unsupported protocol version") }
        var index = 2
        while index < request.count {
            switch request.keyword(index) {
            case "auth" where index + 2 < request.count:
                login = (request[index + 1].compacted, request[index + 2].compacted)
                index += 3
            case "setname" where index + 1 < request.count:
                name = try ClientState.validName(request[index + 1])
                index += 2
            // The option is not quoted, because it may be a misplaced password.
            default: throw CommandError("ERR Syntax error in HELLO option")
            }
        }
    }
}

/// Answers the commands that concern a connection or the server, and no key.
final class ClientState {
    /// The modes of `CLIENT REPLY`.
    enum Replies { case on, off, skipsNext, skipping }

    let front: CacheFront
    let access: SessionAccess
    let subscriber: Subscriber
    let claim: BufferQueue.Claim
    let forecast = AllowanceForecast()

    /// The number of the session on its node.
    let id: UInt64
    var name = ""
    var library = ["lib-name": "", "lib-ver": ""]
    var flags = ""
    var database: UInt8 = 0
    var replies = Replies.on

    /// What `CLIENT LIST` shows of the last burst.
    var activity: (at: Instant, command: Command?, version: RESPVersion, queued: Int?)

    /// Whether the connection ends after the reply: the client has killed it, or its login found no room.
    var isLeaving = false

    /// Whether a write since the last `WAIT` has gone to a key that is not durable.
    var hasWrittenToMemory = false

    /// Nil until the client has been admitted.
    private(set) var meter: Traffic.Meter?

    /// Whether a call waits for other nodes, and the `WAIT` that it may be.
    private(set) var isWaiting = false
    private(set) var wait: ReplicaWait?
    private var lateReply: ByteSlice?
    private let openedAt: Instant

    init(_ front: CacheFront, id: UInt64, access: SessionAccess) {
        (self.front, self.id, self.access) = (front, id, access)
        subscriber = Subscriber(session: id, access: access, on: front)
        openedAt = front.node.now().instant
        activity = (openedAt, nil, .two, nil)
        claim = BufferQueue.Claim(on: front.buffers, for: access.holder)
        claim.onGrant = { [unowned front] in front.sessions[id]?.resume() }
    }

    /// `CLIENT ID`; the node's broker ID makes it unique in the cluster.
    var clusterID: Int {
        let shard = front.context.shard
        return Int(id) << 10 | Int(shard.metadata?.node(shard.node)?.broker.number ?? 0) & 1_023
    }

    var ageSeconds: Int64 { seconds(since: openedAt) }

    /// Nil while the tenant's rules are being read.
    var rules: TenantRules? {
        let tenant = access.identity.tenant
        let rules = front.node.state.read { $0.routing(for: tenant)?.rules }
        if rules == nil { front.node.refreshRules(of: tenant) }
        return rules
    }

    var fields: [(name: String, value: String)] {
        let (counts, listener) = (subscriber.counts, access.listener)
        let states = [
            subscriber.isSubscribed ? "P" : "", activity.queued == nil ? "" : "x",
            meter?.isBlocked == true ? "b" : "", flags,
        ].joined()
        let user = (access.identity.user ?? LoginAttempt.defaultUser).map { $0 > " " ? $0 : "_" }
        return [
            ("id", "\(clusterID)"), ("addr", listener.remoteAddress),
            ("laddr", listener.localAddress),
            ("name", name), ("age", "\(ageSeconds)"), ("idle", "\(seconds(since: activity.at))"),
            ("flags", states.isEmpty ? "N" : states), ("db", "\(database)"),
            ("sub", "\(counts[0])"),
            ("psub", "\(counts[1])"), ("ssub", "\(counts[2])"),
            ("multi", "\(activity.queued ?? -1)"),
            ("omem", "\(subscriber.heldBytes)"), ("cmd", activity.command?.name ?? "NULL"),
            ("user", String(user)), ("redir", "-1"), ("resp", "\(activity.version.rawValue)"),
        ] + library.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
    }

    /// The connection's line in `CLIENT LIST`.
    var line: String { fields.map { "\($0.name)=\($0.value)" }.joined(separator: " ") + "\n" }

    func count(_ command: Command, _ request: Request, of tenant: TenantID) {
        if meter?.tenant != tenant {
            meter = Traffic.Meter(
                tenant,
                in: front.node.traffic[Int(id) % front.node.traffic.count]
            )
        }
        meter?.count(command, byteCount: request.byteCount)
        activity.command = command
    }

    static func validName(
        _ name: ByteSlice,
        as what: String = "Client names"
    ) throws(CommandError) -> String {
        guard name.count <= Limits.clientNameBytes else {
            throw CommandError("ERR a client name has at most \(Limits.clientNameBytes) bytes")
        }
        guard name.array.allSatisfy({ $0 > 0x20 && $0 < 0x7f }) else {
            throw CommandError("ERR \(what) cannot contain spaces, newlines or special characters.")
        }
        return name.text
    }

    func greet(_ hello: Hello, _ reply: inout RESPWriter) {
        reply.version = hello.version ?? reply.version
        (name, activity.version) = (hello.name ?? name, reply.version)
        reply.map(7)
        reply.pairs(["server": "martlet", "version": ServerInfo.redisVersion])
        reply.pairs(["proto": Int(reply.version.rawValue), "id": clusterID])
        reply.pairs(["mode": "standalone", "role": "master"])
        reply.text("modules")
        reply.array(0)
    }

    func reset() {
        subscriber.unsubscribeAll()
        (name, flags, database, replies, activity.version) = ("", "", 0, .on, .two)
    }

    /// Writes the reply, unless it throws or returns the call that gets it.
    func execute(
        _ command: Command,
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) -> Round.Call? {
        let (seconds, milliseconds) = front.node.now().milliseconds.quotientAndRemainder(
            dividingBy: 1_000
        )
        switch command {
        case .ping where request.count > 2: throw .arity(of: command.name)
        case .ping where subscriber.isSubscribed && reply.version == .two:
            reply.bulks(["pong", request.count == 1 ? .empty : request[1]])
        case .ping where request.count == 1: reply.status("PONG")
        case .ping, .echo: reply.bulk(request[1])
        case .select:
            database = try request.database(1)
            reply.ok()
        case .time: reply.bulks([seconds, milliseconds * 1_000].map { ByteSlice(String($0)) })
        // A durable write is saved before its reply.
        case .lastsave: reply.integer(seconds)
        case .readonly, .readwrite, .asking, .unwatch: reply.ok()
        case .role:
            reply.array(3)
            reply.text("master")
            reply.integer(0)
            reply.array(0)
        case .acl where request.keyword(1) == "whoami" && request.count == 2:
            reply.text(access.identity.user ?? LoginAttempt.defaultUser)
        case .acl: try reply.help(request, served: "WHOAMI")
        case .slowlog, .latency: try ServerInfo.describeTimes(command, request, &reply)
        case .command: try CommandTable.execute(request, &reply)
        case .client: return try ClientCommands(client: self).execute(request, &reply)
        case .cluster: return try ClusterView.execute(request, of: self, &reply)
        case .config: return try ServerInfo(client: self).config(request, &reply)
        case .info: return ServerInfo(client: self).info(request, &reply)
        case .wait, .waitaof: return try awaitReplicas(request)
        case _ where command.isPubSub: return try executePubSub(command, request, &reply)
        default: throw .inTransaction
        }
        return nil
    }

    /// Executes a command of a transaction.
    func call(_ command: Command, _ request: Request, in version: RESPVersion) -> Round.Call {
        var reply = RESPWriter(version)
        do throws(CommandError) {
            if let rejection = access.rejection { throw rejection }
            if let call = try execute(command, request, &reply) { return call }
        } catch {
            reply.error(error)
        }
        return Round.Call(reply: reply.slice)
    }

    /// Returns a call whose reply `write` makes from the answers of all nodes.
    func ask(
        _ question: BusFrame,
        in version: RESPVersion,
        _ write: @escaping ([ByteSlice], inout RESPWriter) -> Void
    ) -> Round.Call {
        isWaiting = true
        front.ask(question) { [weak self] answers in
            self?.finish(with: RESPWriter.encode(version) { write(answers, &$0) })
        }
        return lateCall
    }

    /// Gives the call that waits its reply.
    func finish(with reply: ByteSlice) {
        (lateReply, isWaiting, wait) = (reply, false, nil)
        front.sessions[id]?.resume()
    }

    private var lateCall: Round.Call {
        lateReply.take().map { Round.Call(reply: $0) }
            ?? Round.Call(action: { [unowned self] in lateCall })
    }

    private func executePubSub(
        _ command: Command,
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) -> Round.Call? {
        if let denial = access.denial(of: command, request) { throw denial }
        let commands = PubSubCommands(access: access, front: front)
        switch command {
        case .publish, .spublish:
            guard request[1].count <= CacheKey.bytesMax else { throw .channelTooLarge }
            reply.integer(
                front.node.audience.receiverCount(of: commands.publish(request.arguments))
            )
        case .pubsub: try commands.describe(request, &reply)
        default:
            var pushes = try subscriber.execute(command, request, in: reply.version)
            // Confirmations count as pushes, which CLIENT REPLY does not suppress.
            if replies != .on { for push in exchange(&pushes, with: []) { subscriber.queue(push) } }
            return ask(BusFrame(verb: .barrier), in: reply.version) { _, reply in
                for push in pushes { reply.push(push) }
            }
        }
        return nil
    }

    private func awaitReplicas(_ request: Request) throws(CommandError) -> Round.Call {
        let wait = try ReplicaWait(request, of: self)
        guard !exchange(&hasWrittenToMemory, with: false) else {
            return Round.Call(reply: wait.reply(local: 0, replicas: 0))
        }
        if activity.command == .exec { wait.deadline = .zero }
        (self.wait, isWaiting) = (wait, true)
        wait.poll { [unowned self] in finish(with: $0) }
        return lateCall
    }

    private func seconds(since start: Instant) -> Int64 {
        Int64((front.node.now().instant.number - start.number) / 1_000_000_000)
    }
}

extension CommandError {
    static let inTransaction = CommandError("ERR Command not allowed inside a transaction")
}
