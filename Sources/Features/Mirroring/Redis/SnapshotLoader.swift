internal import MartletFormats
internal import MartletModel

/// Writes a snapshot's keys to a Redis port, so that each appears whole or not at all.
///
/// A large key is built under another name, which expires if the load is interrupted, and then renamed.
struct SnapshotLoader {
    /// Executes commands in a database, and returns their replies, among which may be errors.
    typealias Executor = (_ database: Int64, [RedisCommand]) async throws -> [Reply]

    private static let publication: ByteSlice = """
        if ARGV[1] == 'keep' and redis.call('EXISTS', KEYS[2]) == 1 then
          redis.call('UNLINK', KEYS[1])
          return redis.error_reply('BUSYKEY the key exists')
        end
        redis.call('RENAME', KEYS[1], KEYS[2])
        if ARGV[2] == '0' then return redis.call('PERSIST', KEYS[2]) end
        return redis.call('PEXPIREAT', KEYS[2], ARGV[2])
        """

    private let connection: RedisConnection
    private let replaces: Bool
    private let execute: Executor
    private var database: Int64 = 0
    private var batch = CommandBatch()

    /// The name of the large key that is being built, once it has elements.
    private var staged: ByteSlice?

    /// The keys that were sent, and those of them that existed and were kept.
    private(set) var sentCount: Int = 0
    private(set) var keptCount: Int = 0

    init(_ connection: RedisConnection, replaces: Bool, execute: @escaping Executor) {
        (self.connection, self.replaces, self.execute) = (connection, replaces, execute)
    }

    /// `adjust` changes a time of expiry; keys and fields for which that has passed are left out.
    mutating func load(_ snapshot: RDBSnapshot, adjust: (Int64) -> Int64 = { $0 }) async throws {
        let start: Int64 = wallTime()
        try await snapshot.read { original, number in
            var piece: RDBReader.Piece = original
            piece.expiresAt = adjust(piece.expiresAt)
            guard piece.expiresAt == 0 || piece.expiresAt > start else { return }
            piece.contents.adjustExpiries(adjust, now: start)
            if piece.database != database { try await flush() }
            database = Int64(piece.database)
            guard original.fitsOneRequest else {
                return try await stage(piece, snapshot.streamEnds[number])
            }
            guard !piece.contents.isEmpty else { return }
            let payload: ByteSlice = piece.contents.dump(keepsActiveTimes: true)
            let command: RedisCommand = [
                "RESTORE", piece.key, ByteSlice(decimal: piece.expiresAt), payload, "ABSTTL",
            ]
            sentCount += 1
            try await add(
                command + (replaces ? ["REPLACE"] : []),
                elements: piece.contents.footprint.elements
            )
        }
        try await flush()
    }

    private mutating func stage(_ piece: RDBReader.Piece, _ end: StreamContents?) async throws {
        let name: ByteSlice = staged ?? Self.stagingName(for: piece.key)
        var commands: [RedisCommand] = piece.contents.additions(to: name)
        if piece.isFirst || piece.isLast, let (before, after) = end?.frame(for: name) {
            commands = (piece.isFirst ? [before] : []) + commands + (piece.isLast ? after : [])
        }
        // A key that has lost its earlier pieces has no expiry to renew.
        let expiry: RedisCommand = [
            "PEXPIRE", name, ByteSlice(decimal: MirrorLimits.stagingMilliseconds),
        ]
        for command in commands {
            if batch.isFull { try await flush() }
            if staged != nil, batch.commands.isEmpty { batch.add(expiry + ["XX"]) }
            batch.add(command)
            if staged == nil { batch.add(expiry) }
            staged = name
        }
        guard piece.isLast, staged.take() != nil else { return }
        batch.add(expiry + ["XX"])
        try await flush()
        sentCount += 1
        let time = ByteSlice(decimal: piece.expiresAt)
        try await add([
            "EVAL", Self.publication, "2", name, piece.key, replaces ? "replace" : "keep", time,
        ])
    }

    private mutating func add(_ command: RedisCommand, elements: Int = 0) async throws {
        batch.add(command, elements: elements)
        if batch.isFull { try await flush() }
    }

    private mutating func flush() async throws {
        let commands: [RedisCommand] = batch.commands
        batch = CommandBatch()
        guard !commands.isEmpty else { return }
        for (reply, command) in zip(try await execute(database, commands), commands) {
            if case .error(let text) = reply, RedisErrorCode(of: text) == .keyExists {
                keptCount += 1
            } else if try connection.checked([reply], to: [command]) == [.integer(0)],
                command[0] == "PEXPIRE"
            {
                throw MirrorError.blocked("\(command[1].excerpt) vanished while it was being built")
            }
        }
    }

    /// A new name with the key's prefix and hash slot, so that it is in the same partition.
    ///
    /// The NUL keeps it out of longer prefixes, such as `jobs:` for the key `jobs`.
    private static func stagingName(for key: ByteSlice) -> ByteSlice {
        let stem: [UInt8] = key.array + "\0martlet-import:".utf8
        let (wanted, start) = (CRC16.of(key), CRC16.of(ByteSlice(stem)))
        var number = Int64.random(in: 0..<1 << 60)
        while (CRC16.of(ByteSlice(decimal: number), after: start) ^ wanted) & 0x3fff != 0 {
            number += 1
        }
        return ByteSlice(stem + String(number).utf8)
    }
}

/// Commands that are sent together.
struct CommandBatch {
    private(set) var commands: [RedisCommand] = []
    private(set) var byteCount: Int = 0
    private(set) var wordCount: Int = 0

    var isFull: Bool {
        commands.count >= MirrorLimits.redisBatchCommands
            || byteCount >= MirrorLimits.redisBatchBytes
            || wordCount >= MirrorLimits.rdbPiece.elements
    }

    /// `elements` are those within a payload.
    mutating func add(_ command: RedisCommand, elements: Int = 0) {
        commands.append(command)
        wordCount += command.count + elements
        byteCount = command.reduce(byteCount) { $0 + $1.count }
    }
}

extension KeyContents {
    /// Changes the fields' times of expiry, and removes the fields that have expired by `now`.
    mutating func adjustExpiries(_ adjust: (Int64) -> Int64, now: Int64 = 0) {
        guard case .hash(let fields) = self else { return }
        let adjusted: [Field] = fields.map {
            Field($0.name, $0.value, expiresAt: adjust($0.expiresAt))
        }
        self = .hash(adjusted.filter { $0.expiresAt == 0 || $0.expiresAt > now })
    }

    /// The commands that add these elements to a key.
    fileprivate func additions(to key: ByteSlice) -> [RedisCommand] {
        func commands(_ name: ByteSlice, _ elements: [[ByteSlice]]) -> [RedisCommand] {
            var batches: [CommandBatch] = []
            for element in elements {
                if batches.last?.isFull != false { batches.append(CommandBatch()) }
                batches[batches.count - 1].add(element)
            }
            return batches.map { [name, key] + $0.commands.joined() }
        }
        return switch self {
        case .string(let value): [["SET", key, value]]
        case .list(let values): commands("RPUSH", values.map { [$0] })
        case .set(let members): commands("SADD", members.map { [$0] })
        case .zset(let members):
            commands("ZADD", members.map { [ByteSlice("\($0.score)"), $0.name] })
        case .hash(let fields):
            commands("HSET", fields.map { [$0.name, $0.value] })
                + fields.filter { $0.expiresAt != 0 }.map { field -> RedisCommand in
                    [
                        "HPEXPIREAT", key, ByteSlice(decimal: field.expiresAt), "FIELDS", "1",
                        field.name,
                    ]
                }
        case .stream(let stream):
            stream.entries.map { ["XADD", key, ByteSlice($0.id.text)] + $0.fields }
        }
    }
}

extension StreamContents {
    /// The commands before and after a stream's entries.
    ///
    /// Only `RESTORE` can make an entry pending that was deleted, so it gets the oldest pending entries.
    fileprivate func frame(for key: ByteSlice) -> (before: RedisCommand, after: [RedisCommand]) {
        var head = StreamContents()
        head.groups = groups
        var after: [RedisCommand] = [
            [
                "XSETID", key, ByteSlice(lastID.text), "ENTRIESADDED",
                ByteSlice(decimal: entriesAdded),
                "MAXDELETEDID", ByteSlice(maxDeletedID.text),
            ]
        ]
        let ids: [StreamEntryID] = groups.flatMap { $0.consumers.flatMap { $0.pending.map(\.id) } }
            .sorted()
        if let bound = ids.dropFirst(MirrorLimits.restoredDeliveriesMax).first {
            for (g, group) in groups.enumerated() {
                for (c, consumer) in group.consumers.enumerated() {
                    head.groups[g].consumers[c].pending.removeAll { $0.id >= bound }
                    after += consumer.pending.filter { $0.id >= bound }.map {
                        delivery -> RedisCommand in
                        [
                            "XCLAIM", key, group.name, consumer.name, "0",
                            ByteSlice(delivery.id.text),
                            "TIME", ByteSlice(decimal: delivery.time), "RETRYCOUNT",
                            ByteSlice(decimal: delivery.count), "FORCE", "JUSTID",
                        ]
                    }
                }
            }
        }
        return (
            ["RESTORE", key, "0", KeyContents.stream(head).dump(keepsActiveTimes: true)], after
        )
    }
}
