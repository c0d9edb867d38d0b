internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// Copies one partition until it is stopped, promoted or has diverged.
struct PartitionCopier: Sendable {
    /// One attempt, from comparing the logs to the first error or change of the source's leader.
    private struct Session {
        let source: SourcePartition
        var sink: any PartitionSink

        /// The next offset to fetch.
        var position: Int64
        var fetchBytes = MirrorLimits.fetchBytes.lowerBound

        /// When the source was last known to have the copy's history.
        var verifiedAt = ContinuousClock.now
    }

    let tracker: PartitionTracker
    let sourceIdentity: String
    let targetTopic: TopicDescription
    let clients: (source: KafkaClient, target: KafkaClient)
    let settings: MirrorSettings
    let budget: MemoryBudget
    let monitor: MirrorMonitor

    private var index: Int32 { tracker.partition.index }

    func run() async {
        guard settings.translatesOffsets else { return await copy(with: nil) }
        do {
            try await CheckpointProducer.with(clients.target, tracker.partition, of: targetTopic) {
                await copy(with: $0)
            }
        } catch {
            monitor.report(error, of: tracker.subject, partition: index)
        }
    }

    /// Copies in transactions if there is a producer, and by imports otherwise.
    private func copy(with producer: CheckpointProducer?) async {
        var backoff = RetryPacer()
        var session: Session?
        for await _ in tracker.wakeUps {
            guard let source = tracker.state.source else { continue }
            do {
                if session?.source.epoch != source.epoch || session?.source.leader != source.leader
                {
                    session = try await budget.reserving(MirrorLimits.openingBytes) {
                        try await open(source, producer)
                    }
                }
                if var current = session.take() {
                    try await catchUp(&current, to: source.end)
                    session = current
                }
                monitor.resolve(tracker.subject, partition: index)
                backoff.reset()
            } catch {
                session = nil
                guard await recover(from: error) else { return }
                await backoff.wait()
            }
        }
    }

    /// Reports an error, and returns false if trying again is pointless.
    private func recover(from error: any Error) async -> Bool {
        guard !tracker.state.isStopped else { return false }
        if settings.translatesOffsets, let setting = TopicSettingsPlan.setting(causing: error) {
            tracker.lift(setting)
            let problem = MirrorError.blocked(
                "the target rejects a record (\(explain(error))): unless the mirror can lift \(setting) "
                    + "at its next refresh, change that setting on the source"
            )
            monitor.report(problem, of: tracker.subject, partition: index)
            return true
        }
        // The next refresh finds out whether it was a promotion, which must get time to finish.
        if error.isFenced || error as? MirrorError == .promoted {
            tracker.update(nil)
            monitor.report(error, of: tracker.subject, partition: index)
            await pause(.seconds(2))
            return true
        }
        monitor.report(error, of: tracker.subject, partition: index)
        guard case .diverged? = error as? MirrorError else { return true }
        tracker.markDiverged()
        return false
    }

    private func open(
        _ position: PartitionTracker.Source,
        _ producer: CheckpointProducer?
    ) async throws -> Session {
        let source = SourcePartition(
            client: clients.source,
            partition: tracker.partition,
            topicID: tracker.sourceID,
            leader: position.leader,
            epoch: position.epoch
        )
        let (client, partition, logStart) = (
            clients.target, tracker.partition, try await source.logStart()
        )
        var sink: any PartitionSink
        if let producer {
            sink = try await TransactionalSink(
                client,
                producer,
                partition,
                of: targetTopic,
                source: sourceIdentity,
                logStart: logStart
            )
        } else {
            sink = try await ImportSink(
                client,
                partition,
                source: sourceIdentity,
                logStart: logStart
            )
        }
        let copied = try await sink.flush().copied
        let session = Session(source: source, sink: sink, position: copied)
        try await verify(session)
        return session
    }

    private func verify(_ session: Session) async throws {
        if let last = try await session.sink.lastRecord() {
            let state = tracker.state
            let isProven = try await session.source.verify(
                last,
                before: session.position,
                isCompacted: state.isCompacted
            )
            guard isProven || !state.hasDiverged else {
                throw MirrorError.truncated(at: session.position)
            }
        }
        tracker.markVerified()
    }

    /// Copies until a fetch reaches the source's committed end; `end` may be out of date.
    private func catchUp(_ session: inout Session, to end: Int64) async throws {
        var isBehind = end != session.position
        while isBehind, !tracker.state.isStopped {
            isBehind = try await budget.reserving(2 * session.fetchBytes) {
                try await takeTurn(&session)
            }
            let (bytes, range) = (session.fetchBytes, MirrorLimits.fetchBytes)
            session.fetchBytes =
                isBehind ? min(4 * bytes, range.upperBound) : max(bytes / 2, range.lowerBound)
        }
        publish(try await session.sink.flush())
        tracker.markCaughtUp()
    }

    /// Overlaps each write with the next fetch, and returns whether the source has more.
    private func takeTurn(_ session: inout Session) async throws -> Bool {
        // A source whose disks were rolled back can return with the same leader epoch.
        if ContinuousClock.now - session.verifiedAt > MirrorLimits.unverifiedPauseMax,
            session.fetchBytes < MirrorLimits.fetchBytes.upperBound
        {
            try await verify(session)
        }
        defer { session.verifiedAt = .now }
        var isBehind = true
        let count =
            session.fetchBytes == MirrorLimits.fetchBytes.upperBound
            ? MirrorLimits.fetchesPerTurn : 1
        for _ in 0..<count where isBehind && !tracker.state.isStopped {
            let fetched = try await fetch(&session)
            publish(try await session.sink.flush())
            try await session.sink.write(fetched.batches, upTo: fetched.nextOffset)
            let records = fetched.batches.reduce(0) { $0 + Int($1.header.recordCount) }
            if session.position > 0, records < fetched.nextOffset - session.position,
                tracker.observeGap()
            {
                monitor.warn(tracker.subject, MirrorError.missedTombstones.description)
            }
            monitor.count(
                records: records,
                bytes: fetched.batches.reduce(0) { $0 + $1.bytes.count },
                of: tracker.subject
            )
            isBehind =
                fetched.nextOffset > session.position
                && fetched.nextOffset < fetched.lastStableOffset
            session.position = fetched.nextOffset
        }
        publish(try await session.sink.flush())
        monitor.resolve(tracker.subject, partition: index)
        return isBehind
    }

    private func fetch(_ session: inout Session) async throws -> CommittedBatches {
        let (source, position) = (session.source, session.position)
        do {
            return try await source.fetch(from: position, bytesMax: session.fetchBytes)
        } catch {
            guard error.kafkaCode == .offsetOutOfRange else { throw error }
            let start = try await source.logStart()
            guard start > position else {
                if try await source.highWatermark() < position {
                    throw MirrorError.truncated(at: position)
                }
                throw error
            }
            guard settings.skipsLostRecords else { throw MirrorError.lost(position..<start) }
            monitor.warn(
                tracker.subject,
                "partition \(index): skipping the lost offsets \(position) to \(start - 1)"
            )
            session.position = start
            return try await source.fetch(from: start, bytesMax: session.fetchBytes)
        }
    }

    private func publish(_ position: CopyPosition) {
        guard !tracker.state.isStopped else { return }
        tracker.update(position)
        monitor.observe(copied: position.copied, of: tracker.subject, partition: index)
    }
}
