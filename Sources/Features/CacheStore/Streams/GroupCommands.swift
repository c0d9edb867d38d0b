public import MartletFormats
internal import MartletModel

extension Command {
    /// The arguments of each subcommand, and its arity as in a `Signature`.
    private static let subcommands: [(command: Command, usage: String, arity: Int)] = [
        (.xgroup, "CREATE <key> <group> <id|$> [MKSTREAM] [ENTRIESREAD <count>]", -5),
        (.xgroup, "CREATECONSUMER <key> <group> <consumer>", 5),
        (.xgroup, "DELCONSUMER <key> <group> <consumer>", 5),
        (.xgroup, "DESTROY <key> <group>", 4),
        (.xgroup, "SETID <key> <group> <id|$> [ENTRIESREAD <count>]", -5),
        (.xgroup, "HELP", 2),
        (.xinfo, "CONSUMERS <key> <group>", 4),
        (.xinfo, "GROUPS <key>", 3),
        (.xinfo, "STREAM <key> [FULL [COUNT <count>]]", -3),
        (.xinfo, "HELP", 2),
    ]

    fileprivate var subcommands: [(command: Command, usage: String, arity: Int)] {
        Self.subcommands.filter { $0.command == self }
    }

    /// Rejects an `XGROUP` or `XINFO` that is unknown or has an invalid arity, which also aborts a transaction.
    public func checkSubcommand(of request: Request) throws(CommandError) {
        guard self == .xgroup || self == .xinfo else { return }
        let word = request.excerpt(1)
        let known = subcommands.first { $0.usage.prefix { $0 != " " } == word.uppercased() }
        guard let arity = known?.arity else {
            throw CommandError("ERR unknown subcommand '\(word)'. Try \(name.uppercased()) HELP.")
        }
        guard arity < 0 ? request.count >= -arity : request.count == arity else {
            throw .arity(of: "\(name)|\(word.lowercased())")
        }
    }
}

extension CompoundCommand {
    func executeOnStreams(_ reply: inout RESPWriter) throws(CommandError) {
        guard command == .xgroup || command == .xinfo else {
            return try StreamRead(self).execute(&reply)
        }
        try command.checkSubcommand(of: request)
        let (title, name) = (command.name.uppercased(), request.excerpt(1).uppercased())
        guard name != "HELP" else {
            reply.array(1 + command.subcommands.count)
            reply.status("\(title) <subcommand> [<arg> [value] [opt] ...]. Subcommands are:")
            for each in command.subcommands { reply.status(each.usage) }
            return
        }
        try withKey(2) { slot throws(CommandError) in
            switch name {
            case "CREATE", "SETID": try slot.positionGroup(request, isNew: name == "CREATE", &reply)
            case _ where command == .xgroup: try slot.changeGroup(name, request, &reply)
            default: try slot.describeStream(request, &reply)
            }
        }
    }
}

extension KeySlot {
    fileprivate mutating func positionGroup(
        _ request: Request,
        isNew: Bool,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        var (index, createsStream, entriesRead) = (5, false, Int64(-1))
        while index < request.count {
            switch request.keyword(index) {
            case "mkstream" where isNew: createsStream = true
            case "entriesread" where index + 1 < request.count:
                index += 1
                entriesRead = try request.integer(index)
                guard entriesRead >= -1 else {
                    throw CommandError("ERR value for ENTRIESREAD must be positive or -1")
                }
            default: throw .subcommandSyntax(in: request)
            }
            index += 1
        }
        let (existing, name) = (try stream(), try request.storedName(3))
        guard existing != nil || createsStream else { throw .groupNeedsKey }
        let former = existing?.group(name)
        guard isNew || former != nil else { throw .unknownGroup(in: request) }
        guard request.count <= 8 else { throw .subcommandSyntax(in: request) }
        let id =
            switch request[4] {
            case "$": existing?.lastID ?? StreamEntryID.zero
            case "-" where !isNew, "+" where !isNew: try request.streamBound(4)
            default: try request.streamID(4)
            }
        if isNew, former != nil {
            throw CommandError("BUSYGROUP Consumer Group name already exists")
        }
        if isNew { try requireRoom(forRow: name.count) }
        let stream = try streamOrNew()
        changeGroups {
            let group = former ?? stream.makeGroup(name)
            (group.lastDelivered, group.entriesRead) = (id, entriesRead < 0 ? nil : entriesRead)
            group.save()
            stream.save()
        }
        reply.ok()
    }

    fileprivate mutating func changeGroup(
        _ subcommand: String,
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        guard let stream = try stream() else { throw .groupNeedsKey }
        let group = stream.group(request[3])
        guard subcommand != "DESTROY" else {
            guard let group else { return reply.flag(false) }
            changeGroups { [store] in
                store.charge(changing: stream.destroy(group))
                stream.save()
            }
            return reply.flag(true)
        }
        guard let group else { throw .unknownGroup(in: request) }
        let (name, now) = (try request.storedName(4), now)
        guard (group.consumer(name) == nil) == (subcommand == "CREATECONSUMER") else {
            return reply.integer(0)
        }
        guard subcommand == "DELCONSUMER" else {
            try requireRoom(forRow: name.count)
            changeGroups { group.noteAttempt(by: name, at: now, isActive: false) }
            return reply.integer(1)
        }
        let count = group.pending(of: name).ranks().count
        try store.spend(changing: 2 * count)
        changeGroups { group.remove(consumer: name) }
        reply.integer(count)
    }
}

extension CommandError {
    fileprivate static let groupNeedsKey = CommandError(
        "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use "
            + "the MKSTREAM option to create an empty stream automatically."
    )

    static func unknownGroup(in request: Request) -> CommandError {
        CommandError(
            "NOGROUP No such consumer group '\(request.excerpt(3))' for key name '\(request.excerpt(2))'"
        )
    }

    static func subcommandSyntax(in request: Request) -> CommandError {
        CommandError(
            "ERR unknown subcommand or wrong number of arguments for '\(request.excerpt(1))'. "
                + "Try \(request.excerpt(0).uppercased()) HELP."
        )
    }
}
