internal import DequeModule
internal import MartletController
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Holds validated batches until the schema registry confirms their schema IDs.
///
/// A batch whose IDs are cached passes at once, for one hash lookup per distinct ID. A held batch holds the
/// later ones of its partition, which keeps their order, and no others. Batches that arrive during a lookup
/// share the next one: the current one may miss a schema that was registered just before they were sent.
final class SchemaGate: RequestHandler {
    /// Continues a batch that was held and is accepted.
    typealias Release = (ValidatedBatch, PendingAppend) -> Void

    /// Whether each ID is accepted; it is absent if that is not known.
    private typealias Answers = [SchemaIDCache.Key: Bool]

    private struct Held {
        let validated: ValidatedBatch
        let append: PendingAppend
        let release: Release

        /// The IDs that the batch's lookup must confirm.
        var unknown: [SchemaIDUse] = []
    }

    unowned let context: HandlerContext
    private var cache = SchemaIDCache()

    /// For each partition with a lookup under way, the batches that wait for the next one.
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

    /// Releases a partition's batches up to the first that needs a lookup, and starts one for the rest.
    private func advance(_ group: GroupID) {
        var batches: [Held] = []
        var keys: [SchemaIDCache.Key] = []
        // Subjects are named after the topic, which a restore can rename.
        while keys.count < Limits.schemaIDsPerLookup, var next = held[group]?.first,
            next.append.topic.name == (batches.first ?? next).append.topic.name
        {
            held[group]?.removeFirst()
            next.unknown = unknownIDs(of: next.validated, next.append)
            keys += next.unknown.map { Self.key($0, next.append.topic) }
            if keys.isEmpty { settle(next, nil) } else { batches.append(next) }
        }
        guard let topic = batches.first?.append.topic else { return held[group] = nil }
        verify(keys.once, of: topic) { [self, batches] answers in
            settle(batches, of: group, by: answers)
            advance(group)
        }
    }

    private func settle(_ batches: [Held], of group: GroupID, by answers: Answers) {
        for (index, batch) in batches.enumerated() {
            let verdicts = batch.unknown.map { answers[Self.key($0, batch.append.topic)] }
            let rejection = Self.rejection(of: batch, verdicts)
            if rejection == nil, verdicts.contains(nil) {
                return failAll(from: batches[index...], of: group)
            }
            settle(batch, rejection)
        }
    }

    private func settle(_ batch: Held, _ rejection: ProduceError?) {
        account.add(-batch.validated.batch.bytes.count, for: batch.append.holder)
        if let rejection { return batch.append.fail(rejection) }
        batch.release(batch.validated, batch.append)
    }

    /// Later batches fail too: they would overtake the retry, or wait for another lookup to time out.
    private func failAll(from batches: ArraySlice<Held>, of group: GroupID) {
        // Every client retries this code, without looking for another leader.
        let error = ProduceError.explained(.notEnoughReplicas, "the schema registry is unavailable")
        let later = held.updateValue([], forKey: group) ?? []
        for batch in batches + Array(later) { settle(batch, error) }
    }

    private static func rejection(of batch: Held, _ verdicts: [Bool?]) -> ProduceError? {
        let invalid = zip(batch.unknown, verdicts).filter { $0.1 == false }.map { use, _ in
            InvalidRecord(
                index: batch.validated.schemaIDs.firstRecord(with: use) ?? 0,
                .schemaIDNotRegistered(use)
            )
        }
        return invalid.isEmpty ? nil : ProduceError.batch(.recordsInvalid(invalid))
    }

    /// Returns the IDs that are not cached, and refreshes those that are due.
    private func unknownIDs(of validated: ValidatedBatch, _ append: PendingAppend) -> [SchemaIDUse]
    {
        var (unknown, due): ([SchemaIDUse], [SchemaIDCache.Key]) = ([], [])
        for use in validated.schemaIDs.all {
            let key = Self.key(use, append.topic)
            switch cache.lookUp(key, at: now) {
            case .fresh: break
            case .refreshDue: due.append(key)
            case .unknown: unknown.append(use)
            }
        }
        if !due.isEmpty { verify(due, of: append.topic) { _ in } }
        return unknown
    }

    /// Asks the registry, and calls `completion` in a later turn.
    private func verify(
        _ keys: [SchemaIDCache.Key],
        of topic: TopicIndex.Entry,
        completion: @escaping (Answers) -> Void
    ) {
        let resume = context.router.resumption { [self] (registered: Set<SchemaIDQuery>?) in
            var answers = Answers()
            for key in keys {
                let isRegistered = registered?.contains(key.query)
                answers[key] = cache.update(key, isRegistered: isRegistered, at: now)
            }
            completion(answers)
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
