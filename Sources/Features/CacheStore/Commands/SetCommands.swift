internal import MartletFormats
internal import MartletModel

extension KeySlot {
    mutating func executeOnSet(
        _ command: Command,
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        if command.signature.access == .read { noteRead() }
        switch command {
        case .sadd: reply.integer(try addMembers(request.arguments[2...]))
        case .srem: reply.integer(try removeElements(request.arguments[2...], of: .set))
        case .scard: reply.integer(try elements(of: .set)?.count ?? 0)
        case .sismember, .smismember:
            let set = try elements(of: .set)
            if command == .smismember { reply.array(request.count - 2) }
            for index in 2..<request.count { reply.flag(set?.contains(request[index]) == true) }
        case .spop:
            guard request.count <= 3 else { throw .syntax }
            let count = try request.popCount()
            let names = try randomEntries(count ?? 1, of: .set).map(\.key)
            try removeElements(names[...], of: .set)
            count == nil ? reply.bulk(names.first) : reply.set(of: names)
        case .srandmember: try sample(.set, request, &reply)
        case .sscan: try scan(.set, command, request, &reply)
        default:
            let set = try elements(of: .set)
            try store.spend(reading: set?.count ?? 0)
            let entries = set?.elements ?? []
            try store.requireSmallReply(of: entries) { $0.key.count }
            reply.set(of: entries.map(\.key))
        }
    }

    /// Returns the number of new members.
    mutating func addMembers(_ names: ArraySlice<ByteSlice>) throws(CommandError) -> Int {
        let container = try containerOrEmpty(of: .set)
        guard let set = container.table else { throw .wrongType }
        try requireRoom(forMembers: names, in: container)
        let formerCount = set.count
        if !names.allSatisfy(set.contains) {
            change(container) { for name in names { set.set(name, to: .empty) } }
        } else {
            noteUse()
        }
        return set.count - formerCount
    }
}

extension RESPWriter {
    mutating func set(of names: [ByteSlice]) {
        set(names.count)
        for name in names { bulk(name) }
    }
}
