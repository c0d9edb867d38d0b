internal import MartletFormats
internal import MartletModel

/// An `XREAD` or `XREADGROUP`, which never waits here: a null reply makes the receiving node repeat it.
///
/// It returns fewer entries than `COUNT` rather than fail, so that a consumer gets through any backlog.
struct StreamRead {
    /// The entries and the new pending rows of one command, apart from one entry of each stream.
    static let bytesMax = 16 << 20

    /// An attempt that gets nothing updates its consumer's `idle` time only if that is older than this.
    ///
    /// Each update is a write, and the attempts of a waiting consumer are repeated for as long as it waits.
    private static let staleMilliseconds: (polling: Int64, waiting: Int64) = (50, 10_000)

    private let parent: CompoundCommand
    private var count = Int.max
    private var isBlocking = false
    private var addsPending = true

    /// The position of the group's name, which the consumer's follows.
    private var groupIndex: Int?
    private var request: Request { parent.request }

    /// About what the two rows of a pending entry take.
    static func cost(ofDeliveryTo consumer: ByteSlice) -> Int { 256 + 2 * consumer.count }

    init(_ parent: CompoundCommand) throws(CommandError) {
        self.parent = parent
        let (isGrouped, end) = (parent.command == .xreadgroup, parent.keys[0] - 1)
        var index = 1
        while index < end {
            let option = request.keyword(index)
            switch option {
            case "block": isBlocking = true
            case "count":
                let number = Int(try request.integer(index + 1))
                count = number > 0 ? number : .max
            case "group" where isGrouped:
                groupIndex = index + 1
                _ = try request.storedName(index + 2)
            case "noack" where isGrouped: addsPending = false
            case "group", "noack":
                throw CommandError(
                    "ERR The \(request.excerpt(index).uppercased()) option is only supported by "
                        + "XREADGROUP. You called XREAD instead."
                )
            default: throw .syntax
            }
            index += option == "group" ? 3 : option == "noack" ? 1 : 2
        }
        if isGrouped, groupIndex == nil {
            throw CommandError("ERR Missing GROUP option for XREADGROUP")
        }
    }

    func execute(_ reply: inout RESPWriter) throws(CommandError) {
        let starts = try parent.keys.map(start)
        guard parent.command != .xreadpin else {
            var words = [Command.xread.encodedName] + request.arguments.dropFirst()
            for (index, start) in zip(parent.firstOption..., starts) where words[index] == "$" {
                words[index] = ByteSlice(start.text)
            }
            return reply.bulks(words)
        }
        var (streams, streamCount) = (RESPWriter(reply.version), 0)
        for (index, start) in zip(parent.keys, starts) where streams.count <= 2 * Self.bytesMax {
            let entries: [StreamValue.Item]?
            do throws(CommandError) {
                entries = try parent.withKey(index) { slot throws(CommandError) in
                    try read(&slot, after: start)
                }
            } catch {
                // The entries so far are delivered, and must not be withheld.
                if streamCount > 0, groupIndex != nil { break }
                throw error
            }
            guard let entries else { continue }
            if reply.version == .two { streams.array(2) }
            streams.bulk(request[index])
            streams.entries(entries)
            streamCount += 1
        }
        guard streamCount > 0 else { return reply.nullArray() }
        reply.version == .two ? reply.array(streamCount) : reply.map(streamCount)
        reply.encoded(streams.slice)
    }

    /// The ID after which the key at this position is read; the highest stands for `>`.
    private func start(ofKey index: Int) throws(CommandError) -> StreamEntryID {
        let text = request[index + parent.keys.count]
        let stream = try parent.withKey(index) { slot throws(CommandError) in
            slot.noteRead()
            return try slot.stream()
        }
        if let groupIndex, stream?.group(request[groupIndex]) == nil {
            throw .noGroup(
                in: request,
                key: index,
                group: groupIndex,
                " in XREADGROUP with GROUP option"
            )
        }
        switch (text, groupIndex) {
        case ("$", nil): return stream?.lastID ?? .zero
        case ("+", nil): return stream?.lastID.previous ?? .zero
        case (">", _?): return .max
        case ("$", _), ("+", _):
            throw CommandError(
                "ERR The \(text.text) ID is meaningless in the context of XREADGROUP: you want to read "
                    + "the history of this consumer by specifying a proper ID, or use the > ID to get "
                    + "new messages. The \(text.text) ID would just return an empty result set."
            )
        case (">", _):
            throw CommandError(
                "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> "
                    + "<consumer> option."
            )
        default: return try request.streamID(index + parent.keys.count)
        }
    }

    /// Nil if the stream is left out of the reply.
    private func read(
        _ slot: inout KeySlot,
        after start: StreamEntryID
    ) throws(CommandError) -> [StreamValue.Item]? {
        guard let stream = try slot.stream() else { return nil }
        guard let groupIndex, let group = stream.group(request[groupIndex]) else {
            return try entries(of: stream, after: start, cost: 64)
        }
        let (name, now) = (request[groupIndex + 1], parent.now)
        guard start == .max else {
            return try readAgain(&slot, stream, group, by: name, after: start)
        }
        let cost = Self.cost(ofDeliveryTo: name)
        guard let entries = try entries(of: stream, after: group.lastDelivered, cost: cost) else {
            let age = isBlocking ? Self.staleMilliseconds.waiting : Self.staleMilliseconds.polling
            if group.consumer(name).map({ now &- $0.seenAt > age }) ?? true {
                slot.changeGroups { group.noteAttempt(by: name, at: now, isActive: false) }
            }
            return nil
        }
        slot.changeGroups {
            stream.advance(group, past: entries.map(\.id))
            group.save()
            for (id, _) in entries where addsPending {
                group.save(ConsumerGroup.Delivery(id: id, consumer: name, time: now, count: 1))
            }
            group.noteAttempt(by: name, at: now, isActive: addsPending)
        }
        return entries
    }

    private var bytesPerStream: Int { Self.bytesMax / parent.keys.count }

    /// Takes as many ranks as may be read, if each has this cost beside its entry.
    private func affordable(_ ranks: Range<Int>, cost: Int) throws(CommandError) -> Range<Int> {
        let part = ranks.prefix(min(count, max(1, bytesPerStream / cost)))
        try parent.store.spend(changing: part.count)
        return part
    }

    private func entries(
        of stream: StreamValue,
        after id: StreamEntryID,
        cost: Int
    ) throws(CommandError) -> [StreamValue.Item]? {
        let ranks = try affordable(stream.ranks(from: id.next), cost: cost)
        return ranks.isEmpty ? nil : stream.entries(at: ranks, bytesMax: bytesPerStream)
    }

    /// Delivers a consumer's pending entries once more.
    private func readAgain(
        _ slot: inout KeySlot,
        _ stream: StreamValue,
        _ group: ConsumerGroup,
        by name: ByteSlice,
        after id: StreamEntryID
    ) throws(CommandError) -> [StreamValue.Item] {
        let (index, cost) = (group.pending(of: name), Self.cost(ofDeliveryTo: name))
        let ranks = try affordable(index.ranks(from: id.next ?? .max), cost: cost)
        var (entries, bytesLeft) = ([StreamValue.Item](), bytesPerStream)
        slot.changeGroups {
            for var delivery in group.deliveries(at: ranks, in: index) where bytesLeft >= 0 {
                let fields = stream[delivery.id]
                entries.append((delivery.id, fields))
                guard let fields else { continue }
                bytesLeft -= fields.count
                (delivery.time, delivery.count) = (parent.now, delivery.count &+ 1)
                group.save(delivery)
            }
            group.noteAttempt(by: name, at: parent.now, isActive: false)
        }
        return entries
    }
}
