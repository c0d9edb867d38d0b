internal import DequeModule
internal import MartletBytes
internal import MartletController
internal import MartletKafkaWire
internal import MartletModel
internal import MartletSessions
internal import MartletStreams

/// Holds validated batches until the schema registry confirms their schema IDs.
///
/// A batch whose IDs are cached passes at once, for one hash lookup per distinct ID. A held batch holds the
/// later ones of its partition, which keeps their order, and no others.
final class SchemaGate: RequestHandler {
    /// Continues a batch that was held and is accepted.
    typealias Release = (ValidatedBatch, PendingAppend) -> Void

    private struct Held {
        let validated: ValidatedBatch
        let append: PendingAppend
        let release: Release
    }

    unowned let context: HandlerContext
    private var cache = SchemaIDCache()

    /// No queue is empty, and a lookup is under way for the first batch of each.
    private var held: [GroupID: Deque<Held>] = [:]
    private var account: BudgetAccount

    init(context: HandlerContext) {
        self.context = context
        account = BudgetAccount(context.shared.verificationBudget)
    }

    /// Whether a batch can be appended now; otherwise it must be passed to ``hold(_:for:release:)``.
    func admits(_ validated: ValidatedBatch, for append: PendingAppend) -> Bool {
        (held.isEmpty || held[append.group] == nil) && unknownIDs(of: validated, append).isEmpty
    }

    /// Either fails the batch or calls `release`, now or later.
    func hold(
        _ validated: ValidatedBatch,
        for append: PendingAppend,
        release: @escaping Release
    ) throws(ProduceError) {
        guard account.available(to: append.holder) > 0 else { throw .code(.notEnoughReplicas) }
        account.add(validated.batch.bytes.count, for: append.holder)
        let isFirst = held[append.group] == nil
        held[append.group, default: []].append(
            Held(validated: validated, append: append, release: release)
        )
        if isFirst { advance(append.group) }
    }

    /// Releases a partition's batches up to the first that needs a lookup, and starts that.
    private func advance(_ group: GroupID) {
        while let first = held[group]?.first {
            let unknown = unknownIDs(of: first.validated, first.append)
            guard unknown.isEmpty else {
                return verify(unknown, of: first.append.topic) { [self] answers in
                    let rejection = Self.rejection(of: first.validated, unknown, answers)
                    if rejection == nil, answers.contains(nil) { return failAll(of: group) }
                    settleFirst(of: group, rejection)
                    advance(group)
                }
            }
            settleFirst(of: group, nil)
        }
    }

    private func settleFirst(of group: GroupID, _ rejection: ProduceError?) {
        guard let first = held[group]?.popFirst() else { return }
        if held[group]?.isEmpty == true { held[group] = nil }
        account.add(-first.validated.batch.bytes.count, for: first.append.holder)
        if let rejection { return first.append.fail(rejection) }
        first.release(first.validated, first.append)
    }

    /// Later batches fail too: they would overtake the retry, or each wait for a lookup to time out.
    private func failAll(of group: GroupID) {
        // Every client retries this code, without looking for another leader.
        let error = ProduceError.explained(.notEnoughReplicas, "the schema registry is unavailable")
        for _ in 0..<(held[group]?.count ?? 0) { settleFirst(of: group, error) }
    }

    private static func rejection(
        of validated: ValidatedBatch,
        _ uses: [SchemaIDUse],
        _ answers: [Bool?]
    ) -> ProduceError? {
        let invalid = zip(uses, answers).filter { $0.1 == false }.map { use, _ in
            InvalidRecord(
                index: validated.schemaIDs.firstRecord(with: use) ?? 0,
                .schemaIDNotRegistered(use)
            )
        }
        return invalid.isEmpty ? nil : ProduceError.batch(.recordsInvalid(invalid))
    }

    /// Returns the IDs that are not cached, and refreshes those that are due.
    private func unknownIDs(of validated: ValidatedBatch, _ append: PendingAppend) -> [SchemaIDUse]
    {
        var (unknown, due): ([SchemaIDUse], [SchemaIDUse]) = ([], [])
        for use in validated.schemaIDs.all {
            switch cache.lookUp(Self.key(use, append.topic), at: now) {
            case .fresh: break
            case .refreshDue: due.append(use)
            case .unknown: unknown.append(use)
            }
        }
        if !due.isEmpty { verify(due, of: append.topic) { _ in } }
        return unknown
    }

    /// Asks the registry, and later reports for each ID whether it is accepted, or nil if that is not known.
    private func verify(
        _ uses: [SchemaIDUse],
        of topic: TopicIndex.Entry,
        completion: @escaping ([Bool?]) -> Void
    ) {
        let keys = uses.map { Self.key($0, topic) }
        let resume = context.router.resumption { [self] (registered: Set<SchemaIDQuery>?) in
            completion(
                keys.map { cache.update($0, isRegistered: registered?.contains($0.query), at: now) }
            )
        }
        guard let verifier = context.shared.schemas else { return resume([]) }
        verifier.verify(
            keys.map(\.query),
            topic: topic.name.text,
            tenant: TenantName.split(topic.topic.name)?.tenant ?? TenantName.ofDefault,
            completion: resume
        )
    }

    private static func key(_ use: SchemaIDUse, _ topic: TopicIndex.Entry) -> SchemaIDCache.Key {
        SchemaIDCache.Key(topic: topic.topic.id, query: topic.settings.schemas.query(for: use))
    }
}
