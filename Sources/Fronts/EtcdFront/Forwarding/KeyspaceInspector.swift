internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// Fetches a `KeyspaceReport` from the holders of a keyspace, and answers other nodes' queries.
///
/// A query changes nothing, so it needs no link: it is repeated with each holder in turn until one has a
/// leader or the time is up.
final class KeyspaceInspector {
    private struct Query {
        let group: GroupID
        let isLinearizable: Bool
        let deadline: Instant

        /// The holders that were asked in this round, and when the next one is.
        var asked: [NodeID] = []
        var nextAttemptAt = Instant.zero

        /// The holders that have reported a problem, and the last such report.
        var unhealthy: [NodeID] = []
        var fallback: KeyspaceReport?
    }

    private let context: ShardContext
    private let sender: NoteSender
    private let locator: KeyspaceLocator

    /// Other nodes' queries that wait for a linearizable read.
    private var reads = SlotTable<(note: ForwardingMessage, origin: NodeID)>()

    init(_ sender: NoteSender) {
        self.sender = sender
        context = sender.context
        locator = KeyspaceLocator(context)
    }

    /// Calls `completion` once, possibly before returning, with nil if no holder has answered.
    func inspect(
        _ group: GroupID,
        isLinearizable: Bool,
        completion: @escaping (KeyspaceReport?) -> Void
    ) {
        let deadline = context.now + context.settings.leaderlessNanoseconds
        var query = Query(group: group, isLinearizable: isLinearizable, deadline: deadline)
        let id = sender.peers.pending.begin(
            ForwardingMessage.self,
            limit: Limits.keyspaceQueriesMax
        ) {
            [self] id, input in
            let isPending =
                if let input { receive(input.event, from: input.node, for: &query) } else {
                    askNextHolder(&query, id: id)
                }
            if !isPending { completion(query.fallback) }
            return isPending ? query.nextAttemptAt : nil
        }
        if id == nil { completion(nil) }
    }

    /// Returns whether the query continues.
    private func receive(
        _ note: ForwardingMessage,
        from node: NodeID,
        for query: inout Query
    ) -> Bool {
        guard query.group == note.group else { return true }
        if case .report(let report?) = note.body {
            query.fallback = report
            guard report.leader == nil || report.readFailure != nil else { return false }
            if !query.unhealthy.contains(node) { query.unhealthy.append(node) }
        }
        return query.asked.last != node || askNextHolder(&query, id: note.id)
    }

    /// Answers another node's query.
    func answer(_ note: ForwardingMessage, isLinearizable: Bool, from node: NodeID) {
        guard isLinearizable, locator.hasUsableReplica(of: note.group) else {
            return report(to: note, of: node, readFailure: nil)
        }
        guard context.hasLeader(note.group) else {
            return report(to: note, of: node, readFailure: ErrorMapping.noLeader.message)
        }
        let id = reads.insert((note, node))
        let waiter = Waiter(client: WaiterClient.inspections, request: id.number)
        context.shard.read(note.group, for: waiter)
        context.requestTurn()
    }

    /// Answers the query whose linearizable read has completed.
    func complete(_ id: SlotID, _ result: CompletionResult) {
        guard let read = reads.remove(id) else { return }
        var failure: String?
        if case .refused(let refusal) = result {
            failure = ErrorMapping.status(of: refusal).message
        }
        report(to: read.note, of: read.origin, readFailure: failure)
    }

    private func report(to note: ForwardingMessage, of node: NodeID, readFailure: String?) {
        guard locator.hasUsableReplica(of: note.group) else {
            return sender.reply(.report(nil), to: note, of: node)
        }
        var report = KeyspaceReport(of: note.group, on: context.shard)
        report.readFailure = readFailure
        sender.reply(.report(report), to: note, of: node)
    }

    /// Returns whether the query continues.
    private func askNextHolder(_ query: inout Query, id: UInt64) -> Bool {
        let candidates = locator.holders(of: query.group).filter {
            !context.shard.isDown($0) && !query.unhealthy.contains($0)
        }
        guard !candidates.isEmpty, context.now < query.deadline else { return false }
        guard let holder = candidates.first(where: { !query.asked.contains($0) }) else {
            // The holders of a new keyspace may not have opened it yet; the next tick starts over.
            (query.asked, query.nextAttemptAt) = ([], context.now)
            return true
        }
        query.asked.append(holder)
        query.nextAttemptAt = context.now + context.settings.connectTimeoutNanoseconds / 2
        let body = ForwardingMessage.Body.query(isLinearizable: query.isLinearizable)
        sender.send(body, id: id, about: query.group, to: holder)
        return true
    }
}
