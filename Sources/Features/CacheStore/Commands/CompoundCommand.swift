internal import MartletController
internal import MartletFormats
internal import MartletModel

/// A command whose effect on one key depends on others, all of which are in one store.
///
/// It changes nothing if it fails. The store must not evict while it runs.
struct CompoundCommand {
    private static let sameObject = CommandError("ERR source and destination objects are the same")

    let command: Command
    let request: Request

    /// The positions of the keys in the request.
    let keys: [Int]
    let store: Store
    let database: UInt8
    let tenant: TenantID
    let now: Int64

    /// Precedes the use of a key that is not among `keys`.
    let reach: (CacheKey, Command.Access) throws(CommandError) -> Void

    /// Writes the reply, unless it throws.
    func execute(_ reply: inout RESPWriter) throws(CommandError) {
        _ = try command.blockingTimeout(in: request, now: now)
        switch command {
        case .mset:
            _ = try setAll()
            reply.ok()
        case .msetnx: reply.flag(try setAll())
        case .rename:
            _ = try rename()
            reply.ok()
        case .renamenx: reply.flag(try rename())
        case .copy: reply.flag(try copy())
        case .smove: reply.flag(try moveMember())
        case .move: reply.flag(try move())
        case .rpoplpush, .brpoplpush: reply.bulk(try moveValue(fromEnd: true, toEnd: false))
        case .lmove, .blmove:
            let fromEnd = try request.isSecond(3, of: "left", "right")
            let toEnd = try request.isSecond(4, of: "left", "right")
            reply.bulk(try moveValue(fromEnd: fromEnd, toEnd: toEnd))
        case .lmpop, .zmpop, .blmpop, .bzmpop: try popFromFirst(&reply)
        case .blpop, .brpop, .bzpopmin, .bzpopmax: try popOneFromFirst(&reply)
        case .msetex, .lcs: try executeOnStrings(&reply)
        case .bitop: try combineBitmaps(&reply)
        case .pfcount, .pfmerge: try combineHyperLogLogs(&reply)
        case .sort, .sortRO: try sort(&reply)
        case .object, .memory: try inspect(&reply)
        case _ where command.family == .geo: try searchPlaces(&reply)
        case _ where command.family == .stream: try executeOnStreams(&reply)
        case .zrangestore:
            let range = try SortedRange(request, of: command)
            let members = try withKey(2) { slot throws(CommandError) in try slot.members(in: range)
            }
            try save(members)
            reply.integer(members.count)
        default: try combine(&reply)
        }
    }

    /// The position after the last key.
    var firstOption: Int { keys[keys.count - 1] + 1 }

    func withKey<Value>(
        _ index: Int,
        _ body: (inout KeySlot) throws(CommandError) -> Value
    ) throws(CommandError) -> Value {
        try withReached(CacheKey(request[index], database: database), body)
    }

    /// Uses a key that the request does not name, or that is in another database.
    func withKey<Value>(
        _ key: CacheKey,
        for access: Command.Access,
        _ body: (inout KeySlot) throws(CommandError) -> Value
    ) throws(CommandError) -> Value {
        guard key.bytes.count <= CacheKey.bytesMax else { throw .keyTooLarge }
        try reach(key, access)
        return try withReached(key, body)
    }

    private func withReached<Value>(
        _ key: CacheKey,
        _ body: (inout KeySlot) throws(CommandError) -> Value
    ) throws(CommandError) -> Value {
        try store.withKey(key, of: tenant, now: now) { slot -> Result<Value, CommandError> in
            do throws(CommandError) { return .success(try body(&slot)) } catch {
                return .failure(error)
            }
        }.get()
    }

    func exists(_ index: Int) -> Bool {
        store.contains(CacheKey(request[index], database: database), of: tenant, now: now)
    }

    private func setAll() throws(CommandError) -> Bool {
        guard command == .mset || !keys.contains(where: exists) else { return false }
        for index in keys {
            try withKey(index) { slot throws(CommandError) in
                try slot.requireRoom(forString: request[index + 1].count)
            }
        }
        for index in keys { try withKey(index) { $0.set(request[index + 1], expiresAt: 0) } }
        return true
    }

    private func rename() throws(CommandError) -> Bool {
        guard let entry = try withKey(1, { $0.entry }) else { throw .noSuchKey }
        guard request[1] != request[2], command == .rename || !exists(2) else { return false }
        try store.spend(bytes: entry.value.count)
        try withKey(2) { slot throws(CommandError) in
            try slot.requireRoom(entry.value.count)
            slot.set(entry.value, container: entry.container, expiresAt: entry.expiresAt)
        }
        try withKey(1) { _ = $0.take() }
        return true
    }

    private func copy() throws(CommandError) -> Bool {
        var (index, replaces, destination) = (3, false, database)
        while index < request.count {
            switch request.keyword(index) {
            case "replace": replaces = true
            case "db" where index + 1 < request.count:
                index += 1
                destination = try request.database(index)
            default: throw .syntax
            }
            index += 1
        }
        guard request[1] != request[2] || destination != database else { throw Self.sameObject }
        let key = CacheKey(request[2], database: destination)
        guard try withKey(key, for: .write, { !$0.exists || replaces }) else { return false }
        return try copy(to: key)
    }

    private func copy(to key: CacheKey) throws(CommandError) -> Bool {
        let value = try withKey(1) { slot throws(CommandError) in try slot.exported() }
        guard let value else { return false }
        try withReached(key) { slot throws(CommandError) in try slot.restore(value) }
        store.generatedBytes &+= value.count
        return true
    }

    private func move() throws(CommandError) -> Bool {
        let key = CacheKey(request[1], database: try request.database(2))
        guard key.database != database else { throw Self.sameObject }
        guard try withKey(key, for: .write, { !$0.exists }),
            let entry = try withKey(1, { $0.entry })
        else { return false }
        try withReached(key) {
            $0.set(entry.value, container: entry.container, expiresAt: entry.expiresAt)
        }
        try withKey(1) { _ = $0.take() }
        return true
    }

    private func moveMember() throws(CommandError) -> Bool {
        let source = try withKey(1) { slot throws(CommandError) in try slot.elements(of: .set) }
        guard let source else { return false }
        let names: ArraySlice<ByteSlice> = source.contains(request[3]) ? [request[3]] : []
        guard request[1] != request[2] else { return !names.isEmpty }
        try withKey(2) { slot throws(CommandError) in _ = try slot.addMembers(names) }
        return try withKey(1) { slot throws(CommandError) in
            try slot.removeElements(names, of: .set) > 0
        }
    }

    private func moveValue(fromEnd: Bool, toEnd: Bool) throws(CommandError) -> ByteSlice? {
        let source = try withKey(1) { slot throws(CommandError) in try slot.list() }
        guard let source else { return nil }
        let value = source[fromEnd ? source.count - 1 : 0]
        try store.spend(bytes: value.count)
        try withKey(2) { slot throws(CommandError) in
            _ = try slot.insert([value], at: toEnd ? nil : 0)
        }
        try withKey(1) {
            $0.change { source.remove(at: fromEnd ? source.count - 1 : 0) }
        }
        return value
    }

    private func popFromFirst(_ reply: inout RESPWriter) throws(CommandError) {
        let (isList, option) = (command.family == .list, firstOption)
        guard option < request.count else { throw .syntax }
        let fromEnd = try request.isSecond(
            option,
            of: isList ? "left" : "min",
            isList ? "right" : "max"
        )
        var count = 1
        if option + 1 < request.count {
            guard option + 3 == request.count, request.keyword(option + 1) == "count" else {
                throw .syntax
            }
            count = try request.number(option + 2, atLeast: 1, "count should be greater than 0")
        }
        guard let index = keys.first(where: exists) else { return reply.nullArray() }
        try withKey(index) { slot throws(CommandError) in
            let values = isList ? try slot.popValues(count, fromEnd: fromEnd) : []
            let members = isList ? [] : try slot.popMembers(count, fromEnd: fromEnd)
            reply.array(2)
            reply.bulk(request[index])
            isList ? reply.bulks(values) : reply.members(members, withScores: true, isPaired: true)
        }
    }

    private func popOneFromFirst(_ reply: inout RESPWriter) throws(CommandError) {
        guard let index = keys.first(where: exists) else { return reply.nullArray() }
        let fromEnd = command == .brpop || command == .bzpopmax
        try withKey(index) { slot throws(CommandError) in
            guard command.family == .zset else {
                return reply.bulks([request[index]] + (try slot.popValues(1, fromEnd: fromEnd)))
            }
            let member = try slot.popMembers(1, fromEnd: fromEnd).first
            reply.array(3)
            reply.bulk(request[index])
            reply.bulk(member?.name)
            reply.score(member?.score)
        }
    }

    private func combine(_ reply: inout RESPWriter) throws(CommandError) {
        let (isSaved, isSorted) = (command.signature.access != .read, command.family == .zset)
        // Unlike the others, this command reports an invalid option before a wrong type.
        if command == .sintercard {
            _ = try Combination(command, request, of: [], firstOption: firstOption)
        }
        var operands: [Container?] = []
        for index in keys.dropFirst(isSaved ? 1 : 0) {
            try withKey(index) { slot throws(CommandError) in
                slot.noteRead()
                operands.append(
                    try slot.container(of: isSorted && slot.type != .set ? .zset : .set)
                )
            }
        }
        let combination = try Combination(command, request, of: operands, firstOption: firstOption)
        let members = try combination.members(chargedTo: store)
        if isSaved { try save(members) }
        guard !isSaved, command != .sintercard, command != .zintercard else {
            return reply.integer(members.count)
        }
        try store.requireSmallReply(of: members) { $0.name.count }
        guard isSorted else { return reply.set(of: members.map(\.name)) }
        try store.spend(changing: members.count)
        reply.members(members.sorted(), withScores: combination.hasScores)
    }

    /// Replaces a key by a set or a sorted set.
    func save(_ members: [SortedSet.Member], at index: Int = 1) throws(CommandError) {
        let byteCount = members.reduce(0) { $0 + $1.name.count }
        try store.spend(changing: members.count, bytes: 2 * byteCount)
        try withKey(index) { slot throws(CommandError) in
            guard !members.isEmpty else { return slot.remove() }
            try slot.requireRoom(byteCount + members.count * Container.elementOverheadBytes)
            if command.family != .set {
                let set = SortedSet()
                for member in members { set.set(member.name, score: member.score) }
                slot.set(.empty, container: .zset(set), expiresAt: 0)
            } else {
                let set = EntryTable()
                for member in members { set.set(member.name, to: .empty) }
                slot.set(.empty, container: .set(set), expiresAt: 0)
            }
        }
        store.generatedBytes &+= byteCount
    }
}
