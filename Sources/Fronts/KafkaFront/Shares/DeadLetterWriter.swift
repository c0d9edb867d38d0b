internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Moves one share group's dead letters from one partition to the group's dead-letter topic (KIP-1191).
///
/// A letter is archived only after its copy is synced on a majority, so a failure in between repeats the copy
/// and never loses it. While the topic cannot be written, or their author may not write it, the letters wait.
final class DeadLetterWriter: RequestHandler {
    /// A partition of the dead-letter topic, and the tenant that pays for it.
    private typealias Destination = (partition: GroupID, tenant: Identity)

    private let proposer: ShareProposer
    private(set) var isRunning = false
    private var nextAttempt = Instant.zero

    /// Why the last round wrote nothing, if it takes an operator to change that.
    private var obstacle: String?

    init(_ proposer: ShareProposer) { self.proposer = proposer }

    var context: HandlerContext { proposer.context }

    /// Nil unless letters wait for more than the next round.
    var blockage: BlockedQueue? {
        guard let obstacle, !pendingLetters.isEmpty, let image = shard.metadata,
            let topic = image.partition(of: proposer.partitionID)?.topic,
            let tenant = image.tenancy.owner(of: topic.name)
        else { return nil }
        let name = tenant.id.localID(of: proposer.group) ?? proposer.group
        return BlockedQueue(name: name.text, tenant: tenant.name, reason: obstacle)
    }

    /// Starts a round of one batch, unless one is under way or there is nothing to write.
    func run() {
        guard !isRunning, now >= nextAttempt, !pendingLetters.isEmpty else { return }
        isRunning = true
        // A node whose metadata is behind could discard letters for which a topic has been set.
        context.syncMetadata { [self] isCurrent in
            if isCurrent { start() } else { finish(isWritten: false) }
        }
    }

    private var pendingLetters: [ShareRange] {
        proposer.partition?.share(of: proposer.group)?.ranges.filter { $0.deadLetterCause != nil }
            ?? []
    }

    private func start() {
        let letters = pendingLetters
        guard !letters.isEmpty, let image = shard.metadata,
            let (record, index) = image.partition(of: proposer.partitionID),
            let source = allTopics[record.id], let tenant = image.tenancy.owner(of: record.name)
        else { return finish(isWritten: letters.isEmpty) }
        let settings = ShareGroupSettings(of: proposer.group, on: shard)
        // A group that rejects the records of its own dead-letter topic would never finish them.
        guard let name = settings.deadLetterTopic, name != source.name else {
            obstacle = nil
            return archive(letters.map(\.offsets), areWritten: false)
        }
        let payer = Identity(tenant: tenant.id, user: nil)
        let denial = DeadLetterAuthor.denial(
            by: DeadLetterAuthor(stored: settings.deadLetterAuthor),
            writing: name,
            copying: settings.copiesDeadLetters ? source.name : nil,
            in: tenant,
            of: image.tenancy
        )
        if let denial { return block(denial, name, in: tenant) }
        guard let topic = allTopics[ByteSlice(source.tenantPrefix.array + name.array)],
            topic.settings.takesDeadLetters,
            let target = topic.groupID(of: Int32(index % max(1, topic.topic.partitions.count)))
        else { return block("the topic is missing, compacted or read-only", name, in: tenant) }
        guard !context.quotas.isStorageExceeded(for: payer) else {
            return block("the tenant's storage quota is used up", name, in: tenant)
        }
        obstacle = nil
        let batch = DeadLetterBatch(
            topic: source.name,
            partition: index,
            group: tenant.id.localID(of: proposer.group) ?? proposer.group,
            timestamp: context.wallTime,
            ranges: letters
        )
        guard settings.copiesDeadLetters else { return write(batch, to: (target, payer)) }
        addRecords(to: batch) { [self] batch in
            if let batch { write(batch, to: (target, payer)) } else { finish(isWritten: false) }
        }
    }

    /// Ends a round that cannot write, and logs each new reason.
    private func block(_ reason: String, _ topic: ByteSlice, in tenant: TenantRecord) {
        defer { finish(isWritten: false) }
        guard reason != obstacle else { return }
        obstacle = reason
        let fields: [LogRecord.Field] = [
            .text("queue", (tenant.id.localID(of: proposer.group) ?? proposer.group).text),
            .text("topic", tenant.qualify(topic.text)), .text("reason", reason),
        ]
        context.shared.log.tell(LogRecord(.warn, "a queue may not write its dead letters", fields))
    }

    /// Adds the records of the first letters, as far as one read has them.
    private func addRecords(
        to letters: DeadLetterBatch,
        completion: @escaping (DeadLetterBatch?) -> Void
    ) {
        guard let partition = proposer.partition,
            let first = letters.ranges.first?.offsets.lowerBound
        else { return completion(nil) }
        if first < partition.logStartOffset {
            var deleted = letters
            deleted.end = partition.logStartOffset
            return completion(deleted)
        }
        if partition.batchInMemory(from: first) != nil {
            return completion(Self.collect(letters, from: partition.batchInMemory))
        }
        StoredRecords.read(from: first, of: proposer.partitionID, under: .readUncommitted, context)
        {
            completion($0.map { Self.collect(letters, from: $0.batch) })
        }
    }

    private static func collect(
        _ letters: DeadLetterBatch,
        from source: (Offset) -> StoredBatch?
    ) -> DeadLetterBatch {
        var (letters, byteCount) = (letters, 0)
        letters.end = .zero
        for range in letters.ranges {
            while case let next = max(letters.end, range.offsets.lowerBound),
                next < range.offsets.upperBound
            {
                guard byteCount < Limits.shareReadBytes, let batch = source(next) else {
                    return letters
                }
                letters.sources.append(batch)
                letters.end = batch.lastOffset.next
                byteCount += batch.byteCount
            }
        }
        return letters
    }

    private func write(_ letters: DeadLetterBatch, to destination: Destination) {
        let isAccepted = context.router.offload(to: context.environment.codecWorkers) {
            letters.build()
        } completion: { [self] built in
            let request = SharePeerRequest(destination.partition, .append(built.batch))
            SharePeers(context: context).send(request, of: proposer.group) { [self] result in
                guard result.code == .none else { return finish(isWritten: false) }
                context.pipeline.charge(
                    destination.tenant,
                    storedBytes: built.batch.count,
                    requests: 1,
                    as: .bulk
                )
                archive(built.offsets, areWritten: true)
            }
        }
        if !isAccepted { finish(isWritten: false) }
    }

    private func archive(_ offsets: [Range<Offset>], areWritten: Bool) {
        proposer.propose(.archive(offsets)) { [self] result in
            guard case .success = result else { return finish(isWritten: false) }
            let count = offsets.reduce(0) { $0 + $1.length }
            if areWritten {
                context.shareCounters.add(count, to: .deadLettered)
            } else {
                proposer.reportLoss(of: count, .discarded)
            }
            finish(isWritten: true)
        }
    }

    private func finish(isWritten: Bool) {
        isRunning = false
        guard !isWritten else { return run() }
        context.shareCounters.deadLetterFailures &+= 1
        nextAttempt = now + Limits.shareRetryNanoseconds
    }
}
