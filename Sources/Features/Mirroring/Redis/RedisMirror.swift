internal import MartletFormats
internal import MartletModel
internal import MartletResources
internal import MartletSystemEnvironment
internal import NIOCore
internal import Synchronization

/// Follows a Redis or Valkey server as its replica: a snapshot, and then its stream of commands.
public final class RedisMirror: Sendable {
    static let subject = MirrorMonitor.Subject(.redis, "keys")

    private let source: RedisPort
    private let target: RedisPort
    private let resyncs: Bool
    private let acceptedRisks: [String]
    private let monitor: MirrorMonitor
    private let writer = String(UInt64.random(in: 0...UInt64.max), radix: 16)

    /// The offset that the target has; nil during a full copy.
    private let applied = Mutex<Int64?>(nil)

    /// With `resyncs`, it overwrites a copy even if the source's history is another.
    public init(
        from source: RedisPort,
        to target: RedisPort,
        resyncs: Bool,
        accepting risks: [String],
        monitor: MirrorMonitor
    ) {
        acceptedRisks = risks
        (self.source, self.target, self.resyncs, self.monitor) = (source, target, resyncs, monitor)
    }

    /// Runs until the target is promoted, and throws any error that is not an outage.
    public func run(reportingEvery interval: Duration) async throws {
        monitor.observe(copied: -1, of: Self.subject)
        let reporter = Task { await reportLag(every: interval) }
        defer { reporter.cancel() }
        var (pacer, hasWritten) = (RetryPacer(), false)
        while !Task.isCancelled {
            do {
                let copy = try await RedisCopy(target)
                guard try await mayWrite(to: copy, hasWritten: hasWritten) else {
                    return monitor.note(
                        Self.subject,
                        "the target was promoted, or has lost the copy"
                    )
                }
                let primary = try await RedisConnection(source)
                var exposure = RedisExposure(
                    from: source,
                    to: target,
                    accepting: acceptedRisks,
                    every: interval * MirrorLimits.refreshesPerCheck
                )
                try await exposure.check(through: 0)
                let position: RedisCopy.Checkpoint = try await start(from: primary, to: copy)
                hasWritten = true
                try await replicate(from: primary, to: copy, at: position, &exposure) {
                    pacer.reset()
                }
            } catch is RedisCopy.Conflict {
                await pacer.wait()
            } catch let error as RedisError where error.isOutage {
                monitor.report(error, of: Self.subject)
                await pacer.wait()
            }
        }
    }

    private func mayWrite(to copy: RedisCopy, hasWritten: Bool) async throws -> Bool {
        guard let checkpoint = copy.checkpoint else {
            guard !hasWritten else { return false }
            guard try await copy.keyCount() == 0 else {
                throw MirrorError.blocked(
                    "the target has keys of its own; use an empty tenant, or import a file"
                )
            }
            return true
        }
        guard !hasWritten || checkpoint.writer == writer || checkpoint.state == .promoted else {
            throw MirrorError.blocked("another mirror has taken over the copy")
        }
        return checkpoint.state != .promoted
    }

    /// Asks for the stream after the checkpoint; the position is incomplete if a snapshot comes first.
    private func start(
        from primary: RedisConnection,
        to copy: RedisCopy
    ) async throws -> RedisCopy.Checkpoint {
        _ = try await RedisSourceState(primary)
        var next = copy.checkpoint ?? RedisCopy.Checkpoint()
        next.writer = writer
        let claimed: RedisCopy.Checkpoint = next
        let position: [String] =
            next.state == .mirrored ? [next.history, "\(next.offset + 1)"] : ["?", "-1"]
        try await primary.call([["REPLCONF", "capa", "eof", "capa", "psync2"]])
        // Valkey writes field expiry only for a replica of this version, and Redis has no such option.
        _ = try await primary.replies(to: [["REPLCONF", "version", "9.0.0"]])
        primary.send([["PSYNC"] + position.map { ByteSlice($0) }])
        let answer: String = try await primary.line()
        let words: [String] = answer.split(separator: " ").map(String.init)
        if words.first == "+CONTINUE", next.state == .mirrored {
            if words.count > 1 { next.history = words[1] }
        } else if words.count == 3, words[0] == "+FULLRESYNC", let offset = Int64(words[2]) {
            guard ["?", words[1]].contains(next.history) || resyncs else {
                throw MirrorError.diverged(
                    "the source was restarted or replaced, and may have lost keys that the copy has; "
                        + "promote the copy, or overwrite it with --resync-keyspaces"
                )
            }
            next = RedisCopy.Checkpoint(history: words[1], offset: offset, writer: writer)
        } else {
            throw RedisError(
                role: source.role,
                reason: .rejected(String(answer.dropFirst())),
                request: "PSYNC"
            )
        }
        try await copy.record(claimed)
        return next
    }

    private func replicate(
        from primary: RedisConnection,
        to copy: RedisCopy,
        at start: RedisCopy.Checkpoint,
        _ exposure: inout RedisExposure,
        progress: () -> Void
    ) async throws {
        var next: RedisCopy.Checkpoint = start
        let isResumed: Bool = start.state == .mirrored
        let channel: any Channel = primary.channel
        note(applied: isResumed ? next.offset : nil)
        // A primary drops a replica that is silent, and sends nothing after a snapshot until it is acknowledged.
        let heartbeat = channel.eventLoop.scheduleRepeatedTask(
            initialDelay: .seconds(1),
            delay: .seconds(1)
        ) { _ in
            self.acknowledge(on: channel)
        }
        defer { heartbeat.cancel() }
        monitor.resolve(Self.subject)
        monitor.note(
            Self.subject,
            isResumed ? "resuming at offset \(next.offset)" : "copying a snapshot"
        )
        if !isResumed {
            let snapshot: RDBSnapshot = try await Self.receiveSnapshot(from: primary)
            try await exposure.check(through: .max)
            try await copy.record(next)
            try await copy.clear()
            var loader = SnapshotLoader(copy.connection, replaces: true) {
                try await copy.execute($1, in: $0)
            }
            try await loader.load(snapshot, adjust: HeldExpiry.hold)
            (next.state, next.database) = (.mirrored, snapshot.streamDatabase)
            try await copy.record(next)
            monitor.note(
                Self.subject,
                "copied \(loader.sentCount) keys; following the source's writes"
            )
        }
        var stream = ReplicationStream(at: next)
        while true {
            note(applied: next.offset)
            acknowledge(on: channel)
            do {
                let batch: CommandBatch = try await stream.nextBatch(from: primary)
                try await exposure.check(through: stream.position.offset)
                next = stream.position
                try await copy.apply(batch, reaching: next)
                monitor.count(
                    records: batch.commands.count,
                    bytes: batch.byteCount,
                    of: Self.subject
                )
            } catch let error
                where !(error is RedisCopy.Conflict) && (error as? RedisError)?.isOutage != true
                && error as? MirrorError != .exposed
            {
                // Resuming would fail at the same command, whereas a new snapshot is past it.
                next.state = .incomplete
                try? await copy.record(next)
                throw MirrorError.blocked(
                    "\(error); after a restart, the mirror copies everything again"
                )
            }
            progress()
        }
    }

    /// The snapshot has a length, or else a mark of 40 bytes before and after it.
    private static func receiveSnapshot(from primary: RedisConnection) async throws -> RDBSnapshot {
        let header: String = try await primary.line()
        let mark: [UInt8] = header.hasPrefix("$EOF:") ? Array(header.utf8.dropFirst(5)) : []
        guard let size = mark.isEmpty ? Int(header.dropFirst()) : Int.max else {
            throw RedisError(
                role: "source",
                reason: .rejected(header),
                request: "the request for a snapshot"
            )
        }
        let file = try ScratchFile(in: ScratchFile.defaultDirectory)
        var last: [UInt8] = []
        while file.byteCount < size, mark.isEmpty || last != mark {
            let bytes: ByteSlice = try await primary.bytes(atMost: size - file.byteCount)
            try file.append(bytes)
            last = (last + bytes[max(0, bytes.count - mark.count)..<bytes.count].array).suffix(
                mark.count
            )
        }
        let end: Int = file.byteCount - mark.count
        return try await RDBSnapshot {
            $0 < end ? try file.read(at: $0, count: min($1, end - $0)) : .empty
        }
    }

    private func note(applied offset: Int64?) {
        applied.withLock { $0 = offset }
        monitor.observe(copied: offset ?? -1, of: Self.subject)
    }

    private func acknowledge(on channel: any Channel) {
        guard let offset = applied.withLock({ $0 }) else {
            return channel.writeAndFlush(ByteBuffer(string: "\n"), promise: nil)
        }
        channel.send([["REPLCONF", "ACK", ByteSlice(decimal: offset)]])
    }

    private func reportLag(every interval: Duration) async {
        var dueAt: ContinuousClock.Instant = .now
        while !Task.isCancelled {
            if .now >= dueAt {
                var plan = LossPlan("omit")
                let error = await failure {
                    try await plan.addOmissions(from: source, to: target, accepting: acceptedRisks)
                }
                monitor.observe(isRedisComplete: error == nil && plan.unaccepted.isEmpty)
                dueAt = .now + interval * (error == nil ? MirrorLimits.refreshesPerCheck : 1)
            }
            if let state = try? await RedisSourceState(RedisConnection(source)) {
                monitor.observe(sourceEnd: state.offset, of: Self.subject)
            }
            await pause(interval)
        }
    }
}

/// Cuts a primary's stream into batches that end between its transactions.
private struct ReplicationStream {
    /// After the last batch.
    private(set) var position: RedisCopy.Checkpoint
    private var receivedOffset: Int64
    private var parser = RequestParser(requestBytesMax: 2 * MirrorLimits.redisValueBytesMax)

    init(at start: RedisCopy.Checkpoint) { (position, receivedOffset) = (start, start.offset) }

    /// The commands have their names in lower case, and their expiries held.
    mutating func nextBatch(from primary: RedisConnection) async throws -> CommandBatch {
        var (batch, isInTransaction, hasAdvanced) = (CommandBatch(), false, false)
        while isInTransaction || !batch.isFull {
            guard try parser.parse() else {
                if hasAdvanced, !isInTransaction { break }
                let bytes: ByteSlice = try await primary.bytes()
                parser.append(bytes.array)
                receivedOffset += Int64(bytes.count)
                continue
            }
            var command: RedisCommand = parser.request.arguments.map(\.compacted)
            parser.consume()
            let name: String = command[0].text.lowercased()
            command[0] = ByteSlice(name)
            try HeldExpiry.hold(in: &command, named: name)
            switch name {
            case "multi", "exec": isInTransaction = name == "multi"
            case "ping", "replconf": break
            default: batch.add(command)
            }
            if name == "select" { position.database = command.last?.integer ?? -1 }
            (position.offset, hasAdvanced) = (receivedOffset - Int64(parser.bufferedBytes), true)
        }
        return batch
    }
}
