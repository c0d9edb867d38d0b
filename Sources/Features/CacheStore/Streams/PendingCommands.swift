internal import MartletFormats
internal import MartletModel

// `XPENDING`, `XCLAIM` and `XAUTOCLAIM`.
extension KeySlot {
    private typealias Delivery = ConsumerGroup.Delivery

    /// The pending entries that are read at a time in a search for idle ones.
    private static let pageLength = 256

    /// `XAUTOCLAIM` lowers a larger `COUNT` to this, and returns a cursor as usual.
    private static let claimedMax = 10_000

    func listPending(_ request: Request, _ reply: inout RESPWriter) throws(CommandError) {
        guard request.count > 3 else { return try summarizePending(request, &reply) }
        guard (6...9).contains(request.count) else { throw .syntax }
        let first = request.keyword(3) == "idle" ? 5 : 3
        let idleMin = first == 5 ? try request.integer(4) : 0
        guard first + 2 < request.count else { throw .syntax }
        let count = Int(try request.integer(first + 2))
        let lower = try request.streamBound(first)
        let upper = try request.streamBound(first + 1, isEnd: true)
        let group = try group(in: request).group
        let index = group.pending(of: first + 3 < request.count ? request[first + 3] : nil)
        var (rest, found) = (index.ranks(from: lower, through: upper), [Delivery]())
        while found.count < count, !rest.isEmpty {
            let page = rest.prefix(idleMin > 0 ? Self.pageLength : count)
            try store.spend(changing: page.count)
            found += group.deliveries(at: page, in: index).filter {
                $0.idleTime(at: now) >= idleMin
            }
            .prefix(count - found.count)
            rest = rest.dropFirst(page.count)
        }
        try store.requireSmallReply(of: found) { $0.consumer.count }
        reply.array(found.count)
        for delivery in found {
            reply.array(4)
            reply.id(delivery.id)
            reply.bulk(delivery.consumer)
            reply.integer(delivery.idleTime(at: now))
            reply.integer(Int64(truncatingIfNeeded: delivery.count))
        }
    }

    mutating func claim(_ request: Request, _ reply: inout RESPWriter) throws(CommandError) {
        let (stream, group) = try group(in: request)
        let idleMin = try request.number(
            4,
            atLeast: .min,
            "Invalid min-idle-time argument for XCLAIM"
        )
        let (name, now) = (try request.storedName(3), now)
        let ids = request.arguments.dropFirst(5).lazy.map { StreamEntryID($0) }.prefix { $0 != nil }
            .reduce(into: [StreamEntryID]()) { $0.append($1 ?? .zero) }
        let options = try ClaimOptions(request, from: 5 + ids.count, now: now)
        store.charge(changing: 3 * ids.count)
        var (entries, byteCount) = ([StreamValue.Item](), 0)
        for id in ids {
            let fields = options.omitsFields ? nil : stream[id]
            byteCount += fields?.count ?? 0
            try store.requireSmallReply(byteCount)
            entries.append((id, fields))
        }
        changeGroups {
            if options.lastID > group.lastDelivered {
                group.lastDelivered = options.lastID
                group.save()
            }
            entries = entries.filter { id, _ in
                guard stream.contains(id) else {
                    _ = group.acknowledge(id)
                    return false
                }
                let former = group.delivery(id)
                guard former.map({ $0.idleTime(at: now) >= idleMin }) ?? options.isForced else {
                    return false
                }
                let count = options.count ?? (former?.count ?? 1) &+ (options.omitsFields ? 0 : 1)
                group.save(Delivery(id: id, consumer: name, time: options.time, count: count))
                return true
            }
            group.noteAttempt(by: name, at: now, isActive: !entries.isEmpty)
        }
        options.omitsFields ? reply.ids(entries.map(\.id)) : reply.entries(entries)
    }

    mutating func claimIdle(_ request: Request, _ reply: inout RESPWriter) throws(CommandError) {
        let idleMin = try request.number(
            4,
            atLeast: .min,
            "Invalid min-idle-time argument for XAUTOCLAIM"
        )
        let (start, name, now) = (try request.streamBound(5), try request.storedName(3), now)
        let (count, omitsFields) = try Self.optionsOfAutoClaim(request)
        let (stream, group) = try group(in: request)
        let ranks = group.pending.ranks(from: start)
        try store.spend(changing: min(10 * count, ranks.count))
        var rest = group.pending.ids(at: ranks.prefix(10 * count + 1))[...]
        var (claimed, deleted) = ([StreamValue.Item](), [StreamEntryID]())
        var bytesLeft = StreamRead.bytesMax
        changeGroups {
            for id in rest.prefix(10 * count)
            where claimed.count + deleted.count < count && bytesLeft > 0 {
                rest = rest.dropFirst()
                if !stream.contains(id) {
                    if group.acknowledge(id) { deleted.append(id) }
                } else if let former = group.delivery(id), former.idleTime(at: now) >= idleMin {
                    let fields = omitsFields ? nil : stream[id]
                    let count = former.count &+ (omitsFields ? 0 : 1)
                    group.save(Delivery(id: id, consumer: name, time: now, count: count))
                    claimed.append((id, fields))
                    bytesLeft -= (fields?.count ?? 0) + StreamRead.cost(ofDeliveryTo: name)
                }
            }
            group.noteAttempt(by: name, at: now, isActive: !claimed.isEmpty)
        }
        reply.array(3)
        reply.id(rest.first ?? .zero)
        omitsFields ? reply.ids(claimed.map(\.id)) : reply.entries(claimed)
        reply.ids(deleted)
    }

    private static func optionsOfAutoClaim(
        _ request: Request
    ) throws(CommandError) -> (count: Int, omitsFields: Bool) {
        var (index, count, omitsFields) = (6, 100, false)
        while index < request.count {
            switch request.keyword(index) {
            case "count" where index + 1 < request.count:
                index += 1
                count = try request.number(index, atLeast: 1, "COUNT must be > 0")
                guard count <= .max / 16 else { throw CommandError("ERR COUNT must be > 0") }
            case "justid": omitsFields = true
            default: throw .syntax
            }
            index += 1
        }
        return (min(count, claimedMax), omitsFields)
    }

    private func summarizePending(
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        let group = try group(in: request).group
        let ranks = group.pending.ranks()
        let owners = try consumers(of: group).filter { !$0.pending.isEmpty }
        reply.array(4)
        reply.integer(ranks.count)
        for end in [ranks.prefix(1), ranks.suffix(1)] {
            reply.bulk(group.pending.ids(at: end).first.map { ByteSlice($0.text) })
        }
        ranks.isEmpty ? reply.nullArray() : reply.array(owners.count)
        for (consumer, pending) in owners where !ranks.isEmpty {
            reply.bulks([consumer.name, ByteSlice(String(pending.count))])
        }
    }

    /// Each with the ranks of its pending entries; it throws if they are too many for a reply.
    func consumers(
        of group: ConsumerGroup
    ) throws(CommandError) -> [(consumer: ConsumerGroup.Consumer, pending: Range<Int>)] {
        try store.spend(changing: 3 * group.consumerRanks.count)
        let consumers = group.consumers
        try store.requireSmallReply(of: consumers) { $0.name.count }
        return consumers.map { ($0, group.pending(of: $0.name).ranks()) }
    }

    private func group(
        in request: Request
    ) throws(CommandError) -> (stream: StreamValue, group: ConsumerGroup) {
        noteRead()
        guard let stream = try stream(), let group = stream.group(request[2]) else {
            throw .noGroup(in: request, key: 1, group: 2)
        }
        return (stream, group)
    }
}

private struct ClaimOptions {
    private(set) var isForced = false
    private(set) var omitsFields = false
    private(set) var time: Int64
    private(set) var count: UInt64?
    private(set) var lastID = StreamEntryID.zero

    init(_ request: Request, from first: Int, now: Int64) throws(CommandError) {
        var index = first
        func value(of name: String) throws(CommandError) -> Int64 {
            index += 1
            let message = "Invalid \(name) option argument for XCLAIM"
            return Int64(try request.number(index, atLeast: .min, message))
        }
        time = now
        while index < request.count {
            let hasValue = index + 1 < request.count
            switch request.keyword(index) {
            case "force": isForced = true
            case "justid": omitsFields = true
            case "idle" where hasValue: time = now &- (try value(of: "IDLE"))
            case "time" where hasValue: time = try value(of: "TIME")
            case "retrycount" where hasValue: count = UInt64(exactly: try value(of: "RETRYCOUNT"))
            case "lastid" where hasValue:
                index += 1
                lastID = try request.streamID(index)
            default:
                throw CommandError("ERR Unrecognized XCLAIM option '\(request.excerpt(index))'")
            }
            index += 1
        }
        if time < 0 || time > now { time = now }
    }
}
