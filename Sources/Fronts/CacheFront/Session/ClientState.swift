internal import MartletBytes
internal import MartletCacheStore
internal import MartletController
internal import MartletModel
internal import MartletRESPWire
internal import Synchronization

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
    /// The release of Redis whose replies clients can expect, and by which they choose commands.
    private static let redisVersion = "7.2.4"

    let node: CacheNode
    var id: UInt64 = 0
    var name: ByteSlice?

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
        for text in ["server", "martlet", "version", Self.redisVersion, "proto"] {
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
            guard try request.integer(1) == 0 else {
                throw CommandError("ERR DB index is out of range: the cache has only database 0")
            }
            reply.ok()
        case .time:
            let (seconds, rest) = node.now().milliseconds.quotientAndRemainder(dividingBy: 1_000)
            reply.bulks([ByteSlice(String(seconds)), ByteSlice(String(rest * 1_000))])
        case .client: try client(request, &reply)
        case .command: try Self.describeCommands(request, &reply)
        case .config: try config(request, &reply)
        case .info: reply.verbatim(info(request, of: tenant))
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
            ("databases", "1"), ("save", ""), ("appendonly", "no"),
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

    /// Shows nothing of other tenants.
    private func info(_ request: Request, of tenant: TenantID) -> String {
        let used = node.state.withLock { $0.store.usage(of: tenant).bytes }
        let sections: [(title: String, lines: [String])] = [
            (
                "Server",
                [
                    "redis_version:\(Self.redisVersion)", "redis_mode:standalone",
                    "server_name:martlet", "martlet_version:\(node.settings.version)",
                ]
            ),
            (
                "Memory",
                ["used_memory:\(used)"]
                    + settings[..<2].map { "\($0.name.text.replacing("-", with: "_")):\($0.value)" }
            ),
            ("Persistence", ["loading:0"]), ("Replication", ["role:master", "connected_slaves:0"]),
            ("Cluster", ["cluster_enabled:0"]),
        ]
        let wanted = (1..<request.count).map(request.keyword)
        let isAll =
            wanted.isEmpty
            || wanted.contains { $0 == "all" || $0 == "default" || $0 == "everything" }
        return sections.filter { isAll || wanted.contains(Keyword(stringLiteral: $0.title)) }
            .map { (["# \($0.title)"] + $0.lines + [""]).joined(separator: "\r\n") }
            .joined(separator: "\r\n")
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
        reply.array(signature.access.isEmpty ? 0 : 1)
        if !signature.access.isEmpty {
            reply.status(signature.access == .read ? "readonly" : "write")
        }
        let keys =
            switch signature.target {
            case .key: [1, 1, 1]
            case .keys: [1, -1, 1]
            case .pairs: [1, -1, 2]
            case .partitions, .partition, .connection: [0, 0, 0]
            }
        for number in keys { reply.integer(number) }
        reply.array(0)
    }

    private static func unknownSubcommand(_ request: Request, served: String) -> CommandError {
        CommandError(
            "ERR unknown subcommand or wrong number of arguments for '\(request.excerpt(1))'. "
                + "The cache serves \(served)."
        )
    }
}
