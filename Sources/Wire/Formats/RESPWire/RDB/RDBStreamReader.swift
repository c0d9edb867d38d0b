internal import MartletModel

/// Reads a stream: its nodes, each a listpack of entries, and then its counters and groups.
struct RDBStreamReader {
    private var count: UInt64 = 0
    private var firstID = StreamEntryID()
    private var lastID = StreamEntryID()

    /// A node starts with its counts of live and deleted entries, and the field names that they may share.
    ///
    /// An entry has flags, its ID relative to the node's, its fields, and the number of these items.
    mutating func node(
        from input: inout RDBInput,
        _ add: (StreamContents.Entry) -> Void
    ) throws(RDBError) {
        var key = RDBInput(try input.string(), limits: input.limits)
        guard let base = try? key.rawID(), key.isAtEnd() else { throw .corrupt("a node's ID") }
        var items: ArraySlice<ByteSlice> = try input.elements(.listpack)[...]
        var (live, _) = (try items.popNumber(), try items.popNumber())
        let names: [ByteSlice] = try items.pop(items.popNumber())
        guard try items.popNumber() == 0 else { throw .corrupt("a stream's node") }
        while !items.isEmpty {
            let flags: Int64 = try items.popNumber()
            let id = StreamEntryID(
                base.milliseconds &+ UInt64(truncatingIfNeeded: try items.popNumber()),
                base.sequence &+ UInt64(truncatingIfNeeded: try items.popNumber())
            )
            let fields: [ByteSlice] =
                flags & 2 == 0
                ? try items.pop(items.popNumber(), times: 2)
                : zip(names, try items.pop(Int64(names.count))).flatMap { [$0, $1] }
            _ = try items.popNumber()
            guard flags & 1 == 0 else { continue }
            guard id > lastID, !fields.isEmpty else { throw .corrupt("the entry \(id.text)") }
            if count == 0 { firstID = id }
            (lastID, count, live) = (id, count + 1, live &- 1)
            add(StreamContents.Entry(id, fields: fields))
        }
        guard live == 0 else { throw .corrupt("the count of a stream's node") }
    }

    /// Everything but the entries.
    func end(of type: RDBType, from input: inout RDBInput) throws(RDBError) -> StreamContents {
        var stream = StreamContents()
        guard try input.length() == count else { throw .corrupt("a stream's length") }
        (stream.lastID, stream.entriesAdded) = (try input.id(), count)
        if type != .stream1 {
            _ = try input.id()
            stream.maxDeletedID = try input.id()
            stream.entriesAdded = max(count, UInt64(Int64(clamping: try input.length())))
        }
        guard stream.lastID >= lastID else { throw .corrupt("a stream's last ID") }
        for _ in try 0..<input.length() {
            var group: StreamContents.Group = try input.group(of: type)
            if type == .stream1 {
                group.entriesRead = entriesRead(through: group.lastDelivered, in: stream)
            }
            stream.groups.append(group)
        }
        _ = try distinct(stream.groups, by: \.name)
        return stream
    }

    /// Redis 6 does not store how many entries a group has read, which is evident only at either end.
    private func entriesRead(through id: StreamEntryID, in stream: StreamContents) -> Int64? {
        if count == 0 || id == stream.lastID { return Int64(clamping: count) }
        return id > firstID ? nil : id == firstID ? 1 : 0
    }
}

extension RDBInput {
    fileprivate mutating func id() throws(RDBError) -> StreamEntryID {
        StreamEntryID(try length(), try length())
    }

    fileprivate mutating func rawID() throws(RDBError) -> StreamEntryID {
        StreamEntryID(try integer(UInt64.self).byteSwapped, try integer(UInt64.self).byteSwapped)
    }

    /// The group lists its pending entries, and each consumer the IDs of its own.
    fileprivate mutating func group(of type: RDBType) throws(RDBError) -> StreamContents.Group {
        var group = StreamContents.Group(try string().compacted)
        group.lastDelivered = try id()
        if type != .stream1 { group.entriesRead = Int64(exactly: try length()) }
        var pending: [StreamEntryID: StreamContents.Delivery] = [:]
        for _ in try 0..<length() {
            let id: StreamEntryID = try rawID()
            let delivery = StreamContents.Delivery(id, time: try moment(), count: try length())
            guard pending.updateValue(delivery, forKey: id) == nil else {
                throw .corrupt("the entry \(id.text) is pending twice")
            }
        }
        for _ in try 0..<length() {
            var consumer = StreamContents.Consumer(try string().compacted)
            consumer.seenAt = try moment()
            consumer.activeAt =
                type == .stream3 ? max(-1, try integer(Int64.self)) : consumer.seenAt
            for _ in try 0..<length() {
                guard let delivery = pending.removeValue(forKey: try rawID()) else {
                    throw .corrupt("a consumer has an entry that is not pending")
                }
                consumer.pending.append(delivery)
            }
            consumer.pending.sort { $0.id < $1.id }
            group.consumers.append(consumer)
        }
        guard pending.isEmpty else { throw .corrupt("a pending entry has no consumer") }
        _ = try distinct(group.consumers, by: \.name)
        return group
    }

    private mutating func moment() throws(RDBError) -> Int64 { max(0, try integer(Int64.self)) }
}

extension ArraySlice<ByteSlice> {
    fileprivate mutating func popNumber() throws(RDBError) -> Int64 {
        guard let number = popFirst()?.integer else { throw .corrupt("a stream's node") }
        return number
    }

    fileprivate mutating func pop(_ number: Int64, times: Int = 1) throws(RDBError) -> [ByteSlice] {
        guard number >= 0, number <= count / times else { throw .corrupt("a stream's node") }
        defer { removeFirst(Int(number) * times) }
        return Array(prefix(Int(number) * times))
    }
}
