internal import MartletFormats
internal import MartletModel

extension CompoundCommand {
    /// The encodings that Redis uses for large values; a type has only one here.
    private static let encodings: [ValueType: String] = [
        .string: "raw", .hash: "hashtable", .set: "hashtable", .zset: "skiplist",
        .list: "quicklist",
    ]

    /// Executes `OBJECT` or `MEMORY`, neither of which counts as a use of the key.
    func inspect(_ reply: inout RESPWriter) throws(CommandError) {
        let (word, name) = (request.keyword(1), command.name.uppercased())
        let served = command == .memory ? ["usage"] : ["encoding", "freq", "idletime", "refcount"]
        let subcommand = request.excerpt(1).lowercased()
        guard served.contains(subcommand) || word == "help" else {
            throw CommandError("ERR unknown subcommand '\(request.excerpt(1))'. Try \(name) HELP.")
        }
        guard request.count == (word == "help" ? 2 : 3) || word == "usage" && request.count > 3
        else { throw .arity(of: "\(command.name)|\(subcommand)") }
        guard word != "help" else {
            reply.array(1 + served.count)
            reply.status("\(name) <subcommand> <key>. Subcommands are:")
            for subcommand in served { reply.status(subcommand.uppercased()) }
            return
        }
        for index in stride(from: 3, to: request.count, by: 2) {
            guard request.keyword(index) == "samples", index + 1 < request.count,
                try request.integer(index + 1) >= 0
            else { throw .syntax }
        }
        try withKey(2) { slot throws(CommandError) in
            guard let entry = slot.entry else { return reply.null() }
            let isStored = if case .stored = entry.container { true } else { false }
            switch word {
            case "encoding": reply.text(Self.encodings[entry.type] ?? entry.type.name)
            case "refcount": reply.integer(1)
            case "usage":
                let stored = isStored && entry.type == .string ? try slot.string() : nil
                reply.integer(MemoryLayout<Entry>.stride + entry.heapBytes + (stored?.count ?? 0))
            case "idletime" where !isStored:
                let used = Int64(entry.lastUsed / EvictionPolicy.ticksPerMillisecond)
                reply.integer(max(0, now - used) / 1_000)
            case "idletime":
                throw CommandError("ERR OBJECT IDLETIME is not supported for durable keys")
            default: throw CommandError("ERR OBJECT FREQ is not supported")
            }
        }
    }
}
