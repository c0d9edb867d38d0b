internal import MartletFormats
internal import MartletModel

// What hashes, sets and sorted sets have in common.
extension KeySlot {
    /// A scan returns a value of at most this many elements and bytes in one call, as Redis does.
    private static let smallCount = 128
    private static let smallBytes = 1 << 20

    /// Throws unless those of the members that are new may be added.
    func requireRoom(
        forMembers names: some Collection<ByteSlice>,
        in container: Container
    ) throws(CommandError) {
        guard names.allSatisfy({ $0.count <= CacheKey.bytesMax }) else { throw .memberTooLarge }
        store.charge(changing: names.count)
        let cost = { (sum: Int, name: ByteSlice) in
            sum + name.count + Container.elementOverheadBytes
        }
        if hasRoom(names.reduce(container.byteCount, cost)) { return }
        let added = names.filter { container.table?.contains($0) != true }
        if !added.isEmpty { try requireRoom(added.reduce(container.byteCount, cost)) }
    }

    /// Returns how many of the elements were present.
    @discardableResult
    mutating func removeElements(
        _ names: ArraySlice<ByteSlice>,
        of type: ValueType
    ) throws(CommandError) -> Int {
        guard let container = try container(of: type), let table = container.elements(at: now),
            names.contains(where: table.contains)
        else { return 0 }
        var removed = 0
        changeElements(of: container) { table in
            let (set, formerCount) = (container.sortedSet, table.count)
            for name in names { if let set { set.remove(name) } else { table.remove(name) } }
            removed = formerCount - table.count
        }
        return removed
    }

    /// Chooses up to `count` different elements, or exactly `-count` that may repeat.
    func randomEntries(_ count: Int, of type: ValueType) throws(CommandError) -> [Entry] {
        guard let table = try elements(of: type) else { return [] }
        let wanted = count < 0 ? -count : min(count, table.count)
        try store.spend(changing: wanted)
        // Each takes this much until it is in the reply, however few elements the key has.
        try store.requireSmallReply(wanted * 128)
        // A Fisher-Yates shuffle that records only the positions that it has swapped.
        var swapped: [Int: Int] = [:]
        let entries = (0..<wanted).map { step in
            guard count > 1 else {
                return table.element(at: store.policy.random(below: table.count))
            }
            let chosen = step + store.policy.random(below: table.count - step)
            return table.element(
                at: swapped.updateValue(swapped[step] ?? step, forKey: chosen) ?? chosen
            )
        }
        try store.requireSmallReply(of: entries) { $0.key.count }
        return entries
    }

    /// Executes `HRANDFIELD`, `SRANDMEMBER` or `ZRANDMEMBER`.
    func sample(
        _ type: ValueType,
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        guard request.count > 2 else {
            return reply.bulk(try randomEntries(1, of: type).first?.key)
        }
        guard type != .set || request.count == 3 else { throw .syntax }
        let count = try request.signedCount(2)
        guard request.count > 3 else {
            return reply.bulks(try randomEntries(count, of: type).map(\.key))
        }
        guard request.count == 4, request.keyword(3) == (type == .hash ? "withvalues" : .withscores)
        else { throw .syntax }
        guard abs(count) <= .max / 2 else { throw CommandError("ERR value is out of range") }
        let entries = try randomEntries(count, of: type)
        let hash = type == .hash ? try elements(of: .hash) : nil
        let pairs = entries.map { (entry: $0, value: hash?.value(of: $0)) }
        try store.requireSmallReply(of: pairs) { $0.entry.key.count + ($0.value?.count ?? 0) }
        reply.array(reply.version == .two ? 2 * entries.count : entries.count)
        for (entry, value) in pairs {
            if reply.version == .three { reply.array(2) }
            reply.bulk(entry.key)
            type == .hash ? reply.bulk(value) : reply.score(entry.score)
        }
    }

    private static func isSmall(_ table: any ElementTable) -> Bool {
        table.count + ((table as? ExpiringFields)?.expiredCount ?? 0) <= smallCount
            && table.elements.reduce(0) { $0 + (table.valueByteCount(of: $1.key) ?? 0) }
                <= smallBytes
    }

    func scan(
        _ type: ValueType,
        _ command: Command,
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        let cursor = try ScanOptions.cursor(request[2])
        var (next, found) = (UInt64(0), [ByteSlice]())
        if let table = try elements(of: type) {
            let options = try ScanOptions(request, of: command)
            let page =
                Self.isSmall(table)
                ? (elements: table.elements, next: 0)
                : table.page(from: cursor, count: options.count)
            let glob = Glob(options.pattern)
            store.workBytes &+= glob.cost(ofMatching: page.elements)
            for entry in page.elements where glob.matches(entry.key) {
                found.append(entry.key)
                guard type != .set, !options.omitsValues else { continue }
                found.append(
                    type == .hash ? table.value(of: entry) : ByteSlice(entry.score.scoreText)
                )
            }
            next = page.next
        }
        try store.requireSmallReply(found.reduce(0) { $0 + $1.count })
        reply.array(2)
        reply.text(String(next))
        reply.bulks(found)
    }
}
