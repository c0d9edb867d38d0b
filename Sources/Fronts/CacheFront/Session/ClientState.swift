internal import MartletBytes
internal import MartletCacheStore
internal import MartletController
internal import MartletModel
internal import MartletRESPWire

/// The arguments of `HELLO`.
struct Hello {
    var version: RESPVersion?
    var login: (user: ByteSlice, secret: ByteSlice)?
    var name: ByteSlice?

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
struct ClientState {
    let node: CacheNode
    let id: UInt64
    var name: ByteSlice?
    var database: UInt8 = 0

    /// Nil until the client has been admitted.
    private(set) var meter: Traffic.Meter?

    init(node: CacheNode, id: UInt64) {
        self.node = node
        self.id = id
    }

    mutating func count(_ command: Command, _ request: Request, of tenant: TenantID) {
        if meter?.tenant != tenant {
            meter = Traffic.Meter(tenant, in: node.traffic[Int(id) % node.traffic.count])
        }
        meter?.count(command, byteCount: request.byteCount)
    }

    static func validName(_ name: ByteSlice) throws(CommandError) -> ByteSlice {
        guard name.count <= Limits.clientNameBytes else {
            throw CommandError("ERR a client name has at most \(Limits.clientNameBytes) bytes")
        }
        guard name.array.allSatisfy({ $0 > 0x20 && $0 < 0x7f }) else {
            throw CommandError(
                "ERR Client names cannot contain spaces, newlines or special characters."
            )
        }
        return name.compacted
    }

    mutating func greet(_ hello: Hello, _ reply: inout RESPWriter) {
        reply.version = hello.version ?? reply.version
        name = hello.name ?? name
        reply.map(7)
        for text in ["server", "martlet", "version", ServerInfo.redisVersion, "proto"] {
            reply.text(text)
        }
        reply.integer(Int(reply.version.rawValue))
        reply.text("id")
        reply.integer(Int(id))
        for text in ["mode", "standalone", "role", "master", "modules"] { reply.text(text) }
        reply.array(0)
    }

    /// Writes the reply, unless it throws.
    mutating func execute(
        _ command: Command,
        _ request: Request,
        of tenant: TenantID,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        switch command {
        case .ping where request.count > 2: throw .arity(of: command.name)
        case .ping where request.count == 1: reply.status("PONG")
        case .ping, .echo: reply.bulk(request[1])
        case .select:
            database = try request.database(1)
            reply.ok()
        case .time:
            let (seconds, rest) = node.now().milliseconds.quotientAndRemainder(dividingBy: 1_000)
            reply.bulks([ByteSlice(String(seconds)), ByteSlice(String(rest * 1_000))])
        case .client: try client(request, &reply)
        case .command: try Self.describeCommands(request, &reply)
        case .config: try config(request, &reply)
        case .info: reply.verbatim(ServerInfo(node: node, tenant: tenant).text(for: request))
        default: throw CommandError("ERR Command not allowed inside a transaction")
        }
    }

    private mutating func client(_ request: Request, _ reply: inout RESPWriter) throws(CommandError)
    {
        switch (request.keyword(1), request.count) {
        case ("id", 2): reply.integer(Int(id))
        case ("getname", 2): reply.bulk(name?.isEmpty == false ? name : nil)
        case ("setname", 3):
            name = try Self.validName(request[2])
            reply.ok()
        case ("setinfo", 4): reply.ok()
        default: throw Self.unknownSubcommand(request, served: "ID, GETNAME, SETNAME and SETINFO")
        }
    }

    private var settings: [(name: ByteSlice, value: String)] {
        [
            ("maxmemory", String(node.settings.memoryBytes)),
            ("maxmemory-policy", "allkeys-\(node.settings.eviction.rawValue)"),
            ("databases", String(CacheKey.databaseCount)), ("save", ""), ("appendonly", "no"),
        ]
    }

    private func config(_ request: Request, _ reply: inout RESPWriter) throws(CommandError) {
        guard request.keyword(1) == "get", request.count > 2 else {
            throw Self.unknownSubcommand(request, served: "GET")
        }
        var patterns: [Glob] = []
        for index in 2..<min(request.count, 64) {
            patterns.append(Glob(try ScanOptions.pattern(request[index])))
        }
        let found = settings.filter { setting in patterns.contains { $0.matches(setting.name) } }
        reply.map(found.count)
        for (name, value) in found {
            reply.bulk(name)
            reply.text(value)
        }
    }

    private static func describeCommands(
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        let served = Command.allCases.filter { !$0.isInternal }
        switch request.count == 1 ? "info" : request.keyword(1) {
        case "count": reply.integer(served.count)
        case "list": reply.bulks(served.map(\.encodedName))
        case "docs": reply.map(0)
        case "info":
            let named = request.arguments.dropFirst(2).map { Command(Request([$0])) }
            let commands = named.isEmpty ? served : named
            reply.array(commands.count)
            for command in commands {
                if let command, !command.isInternal {
                    describe(command, &reply)
                } else {
                    reply.null()
                }
            }
        default: throw unknownSubcommand(request, served: "COUNT, LIST, DOCS and INFO")
        }
    }

    /// The name, arity, flags, first key, last key, step between keys, and ACL categories.
    private static func describe(_ command: Command, _ reply: inout RESPWriter) {
        let signature = command.signature
        reply.array(7)
        reply.bulk(command.encodedName)
        reply.integer(signature.arity)
        var flags = command.keyLayout.isCounted ? ["movablekeys"] : []
        if !signature.access.isEmpty {
            flags.insert(signature.access == .read ? "readonly" : "write", at: 0)
        }
        reply.array(flags.count)
        for flag in flags { reply.status(flag) }
        for number in command.keyLayout.positions { reply.integer(number) }
        reply.array(0)
    }

    private static func unknownSubcommand(_ request: Request, served: String) -> CommandError {
        CommandError(
            "ERR unknown subcommand or wrong number of arguments for '\(request.excerpt(1))'. "
                + "The cache serves \(served)."
        )
    }
}
