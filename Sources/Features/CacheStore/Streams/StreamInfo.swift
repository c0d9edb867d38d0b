internal import MartletFormats
internal import MartletModel

// `XINFO`, which may throw after it has begun its reply.
extension KeySlot {
    func describeStream(_ request: Request, _ reply: inout RESPWriter) throws(CommandError) {
        noteRead()
        guard let stream = try stream() else { throw .noSuchKey }
        switch request.keyword(1) {
        case "consumers":
            guard let group = stream.group(request[3]) else { throw .unknownGroup(in: request) }
            let consumers = try consumers(of: group)
            reply.array(consumers.count)
            for (consumer, pending) in consumers {
                reply.map(4, named: consumer.name)
                reply.field("pending", pending.count)
                reply.field("idle", max(0, now &- consumer.seenAt))
                reply.field(
                    "inactive",
                    consumer.activeAt < 0 ? -1 : max(0, now - consumer.activeAt)
                )
            }
        case "groups":
            try describeGroups(of: stream, &reply) { group, reply in
                reply.map(6, named: group.name)
                reply.field("consumers", group.consumerRanks.count)
                reply.field("pending", group.pending.ranks().count)
                reply.progress(of: group, in: stream)
            }
        case _ where request.count == 3:
            reply.map(10)
            reply.header(of: stream)
            reply.field("groups", stream.groupRanks.count)
            let ranks = stream.ranks()
            for (name, end) in [("first-entry", ranks.prefix(1)), ("last-entry", ranks.suffix(1))] {
                reply.text(name)
                if let entry = stream.entries(at: end).first {
                    reply.entry(entry)
                } else {
                    reply.null()
                }
            }
        default:
            guard request.keyword(3) == "full",
                request.count == 4 || request.count == 6 && request.keyword(4) == "count"
            else { throw .subcommandSyntax(in: request) }
            let count = request.count == 6 ? Int(try request.integer(5)) : 10
            try describeFully(stream, count: count < 0 ? 10 : count == 0 ? .max : count, &reply)
        }
    }

    private func describeGroups(
        of stream: StreamValue,
        _ reply: inout RESPWriter,
        _ describe: (ConsumerGroup, inout RESPWriter) throws(CommandError) -> Void
    ) throws(CommandError) {
        try store.spend(changing: 8 * stream.groupRanks.count)
        let (groups, start) = (stream.groups, reply.count)
        reply.array(groups.count)
        for group in groups {
            try describe(group, &reply)
            try store.requireSmallReply(reply.count - start)
        }
    }

    /// Lists `count` entries, and as many pending ones for each group and consumer.
    private func describeFully(
        _ stream: StreamValue,
        count: Int,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        reply.map(9)
        reply.header(of: stream)
        reply.text("entries")
        reply.entries(try entries(of: stream, at: stream.ranks().prefix(count)))
        reply.text("groups")
        try describeGroups(of: stream, &reply) { group, reply throws(CommandError) in
            reply.map(7, named: group.name)
            reply.progress(of: group, in: stream)
            try describePending(in: group, of: nil, count: count, &reply)
            let consumers = try consumers(of: group)
            reply.text("consumers")
            reply.array(consumers.count)
            for (consumer, _) in consumers {
                reply.map(5, named: consumer.name)
                reply.field("seen-time", consumer.seenAt)
                reply.field("active-time", consumer.activeAt)
                try describePending(in: group, of: consumer.name, count: count, &reply)
            }
        }
    }

    private func describePending(
        in group: ConsumerGroup,
        of consumer: ByteSlice?,
        count: Int,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        let index = group.pending(of: consumer)
        let ranks = index.ranks()
        try store.spend(changing: min(count, ranks.count))
        let deliveries = group.deliveries(at: ranks.prefix(count), in: index)
        try store.requireSmallReply(of: deliveries) { $0.consumer.count }
        reply.field("pel-count", ranks.count)
        reply.text("pending")
        reply.array(deliveries.count)
        for delivery in deliveries {
            reply.array(consumer == nil ? 4 : 3)
            reply.id(delivery.id)
            if consumer == nil { reply.bulk(delivery.consumer) }
            reply.integer(delivery.time)
            reply.integer(Int64(truncatingIfNeeded: delivery.count))
        }
    }
}

extension RESPWriter {
    /// Begins a map whose first field is a name.
    fileprivate mutating func map(_ count: Int, named name: ByteSlice) {
        map(count)
        text("name")
        bulk(name)
    }

    fileprivate mutating func field(_ name: String, _ number: (some BinaryInteger)?) {
        text(name)
        if let number { integer(Int64(truncatingIfNeeded: number)) } else { null() }
    }

    fileprivate mutating func field(_ name: String, id: StreamEntryID) {
        text(name)
        self.id(id)
    }

    fileprivate mutating func header(of stream: StreamValue) {
        // Clients expect the size of Redis's own structure.
        let nodeCount = stream.length / 100 + (stream.length.isMultiple(of: 100) ? 0 : 1)
        field("length", stream.length)
        field("radix-tree-keys", nodeCount)
        field("radix-tree-nodes", nodeCount + 1)
        field("last-generated-id", id: stream.lastID)
        field("max-deleted-entry-id", id: stream.maxDeletedID)
        field("entries-added", stream.entriesAdded)
        field("recorded-first-entry-id", id: stream.firstID)
    }

    fileprivate mutating func progress(of group: ConsumerGroup, in stream: StreamValue) {
        field("last-delivered-id", id: group.lastDelivered)
        field("entries-read", group.entriesRead)
        field("lag", stream.lag(of: group))
    }
}
