internal import MartletCacheStore
internal import MartletFormats
internal import MartletModel

/// `COMMAND`, from which cluster clients learn where the keys of a request are.
enum CommandTable {
    private static let served = Command.allCases.filter { !$0.isInternal }

    static func execute(_ request: Request, _ reply: inout RESPWriter) throws(CommandError) {
        switch (request.count == 1 ? "info" : request.keyword(1), request.count) {
        case ("count", 2): reply.integer(served.count)
        case ("list", 2): reply.bulks(served.map(\.encodedName))
        case ("list", 5) where request.keyword(2) == "filterby":
            let (filter, glob) = (request.keyword(3), Glob(try ScanOptions.pattern(request[4])))
            guard ["pattern", "aclcat", "module"].contains(filter) else { throw .syntax }
            let category = "@" + request[4].text.lowercased()
            let found = served.filter {
                filter == "pattern"
                    ? glob.matches($0.encodedName)
                    : filter == "aclcat" && $0.categories.contains(category)
            }
            reply.bulks(found.map(\.encodedName))
        case ("list", _): throw .syntax
        case ("docs", _): reply.map(0)
        case ("getkeys", 3...): reply.bulks(try keys(in: Request(Array(request.arguments[2...]))))
        case ("info", _):
            // Each name costs a whole description, so their number is bounded.
            guard request.count <= 4 * served.count else { throw .arity(of: "command|info") }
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
        default: try reply.help(request, served: "COUNT LIST INFO DOCS GETKEYS")
        }
    }

    private static func keys(in request: Request) throws(CommandError) -> [ByteSlice] {
        guard let command = Command(request), !command.isInternal else {
            throw CommandError("ERR Invalid command specified")
        }
        guard command.keyLayout.isCounted || command.positions[0] > 0 else {
            throw CommandError("ERR The command has no key arguments")
        }
        guard command.signature.accepts(argumentCount: request.count) else {
            throw CommandError("ERR Invalid number of arguments specified for command")
        }
        let uses = (try? command.keys(in: request)) ?? []
        guard !uses.isEmpty || command.signature.target == .script else {
            throw CommandError("ERR Invalid arguments specified for command")
        }
        return uses.map { request[$0.index] }
    }

    /// The name, arity, flags, first key, last key, step, ACL categories, tips, key specifications and subcommands.
    private static func describe(_ command: Command, _ reply: inout RESPWriter) {
        func statuses(_ words: [String]) {
            reply.set(words.count)
            for word in words { reply.status(word) }
        }
        let (access, positions) = (command.signature.access, command.positions)
        var flags = access.isEmpty ? [] : [access == .read ? "readonly" : "write"]
        if command.isPubSub { flags.append("pubsub") }
        if command.keyLayout.isCounted { flags.append("movablekeys") }
        reply.array(10)
        reply.bulk(command.encodedName)
        reply.integer(command.signature.arity)
        statuses(flags)
        for number in positions { reply.integer(number) }
        statuses(command.categories)
        reply.set(0)
        // Without a specification, clients ask GETKEYS.
        let hasRange = positions[0] > 0 && !command.keyLayout.isCounted
        reply.set(hasRange ? 1 : 0)
        if hasRange {
            reply.map(3)
            reply.text("flags")
            statuses(access == .read ? ["RO", "access"] : ["RW", "update"])
            let last = positions[1] < 0 ? positions[1] : positions[1] - positions[0]
            let steps: [(String, String, KeyValuePairs<String, Int>)] = [
                ("begin_search", "index", ["index": positions[0]]),
                ("find_keys", "range", ["lastkey": last, "keystep": positions[2], "limit": 0]),
            ]
            for (step, type, numbers) in steps {
                reply.text(step)
                reply.map(2)
                reply.pairs(["type": type])
                reply.text("spec")
                reply.map(numbers.count)
                reply.pairs(numbers)
            }
        }
        reply.set(0)
    }
}

extension Command {
    var isPubSub: Bool { (Self.subscribe.rawValue...Self.pubsub.rawValue).contains(rawValue) }

    /// No subcommands are described, so the key of one counts as its command's.
    fileprivate var positions: [Int] {
        [.object, .memory, .xinfo, .xgroup].contains(self) ? [2, 2, 1] : keyLayout.positions
    }

    fileprivate var categories: [String] {
        let group: String =
            switch family {
            case .zset: "sortedset"
            case .fieldExpiry: "hash"
            case .general where isPubSub: "pubsub"
            case .general where signature.target == .script || self == .script: "scripting"
            case .general: signature.target == .connection ? "connection" : "keyspace"
            default: "\(family)".lowercased()
            }
        let access = signature.access
        return (access.isEmpty ? [] : [access == .read ? "@read" : "@write"]) + ["@" + group]
    }
}

extension RESPWriter {
    /// Writes entries of a map.
    mutating func pairs(_ entries: KeyValuePairs<String, String>) {
        for (key, value) in entries { for word in [key, value] { text(word) } }
    }

    mutating func pairs(_ entries: KeyValuePairs<String, Int>) {
        for (key, value) in entries {
            text(key)
            integer(value)
        }
    }

    /// Answers `HELP`, and rejects any other request with a subcommand that no case has taken.
    mutating func help(_ request: Request, served: String) throws(CommandError) {
        let (name, words) = (request.excerpt(0).uppercased(), served.split(separator: " "))
        let subcommand = request.excerpt(1)
        let isHelp = request.keyword(1) == "help"
        guard isHelp ? request.count == 2 : !words.contains(subcommand.uppercased()[...]) else {
            throw .arity(of: "\(name)|\(subcommand)".lowercased())
        }
        guard isHelp else {
            throw CommandError("ERR unknown subcommand '\(subcommand)'. Try \(name) HELP.")
        }
        array(1 + words.count)
        status("\(name) <subcommand> [<arg> ...]. Subcommands are:")
        for word in words { status(String(word)) }
    }
}
