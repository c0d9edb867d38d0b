internal import MartletClientCore
internal import MartletFormats
internal import MartletModel

/// The copy of a Redis server on the target, whose position is a key among the copied ones.
///
/// Every write is a transaction that watches that key, which fences any other mirror.
final class RedisCopy {
    struct Checkpoint: Equatable {
        enum State: String {
            /// The keys are those of the source at `offset`.
            case mirrored

            /// A full copy is under way or needed.
            case incomplete
            case promoted
        }

        var state: State = .incomplete

        /// The source's replication ID, or `?` before the first copy, and the bytes of its stream that are applied.
        var history: String = "?"
        var offset: Int64 = 0

        /// The database that the stream has selected.
        var database: Int64 = 0

        /// Random for each process that writes.
        var writer: String = ""

        var text: ByteSlice { ByteSlice("\(state) \(history) \(offset) \(database) \(writer)") }
    }

    /// The checkpoint is not what this process last read or wrote.
    struct Conflict: Error {}

    static let key: ByteSlice = "__martlet_mirror"

    /// Unlike a transaction, a script ends at its first error, which leaves the copy marked as incomplete.
    private static let application: ByteSlice = """
        redis.call('SET', KEYS[1], ARGV[1])
        local at = 3
        while at <= #ARGV do
          local last = at + ARGV[at]
          local reply = redis.pcall(unpack(ARGV, at + 1, last))
          if type(reply) == 'table' and reply.err then
            return redis.error_reply(reply.err .. ' (in ' .. ARGV[at + 1] .. ')')
          end
          at = last + 1
        end
        redis.call('SELECT', 0)
        return redis.call('SET', KEYS[1], ARGV[2])
        """

    /// Replaces any checkpoint but one that matches a pattern; a busy mirror would starve a transaction.
    private static let fence: ByteSlice = """
        local old = redis.call('GET', KEYS[1])
        if old and not string.find(old, ARGV[2]) then return redis.call('SET', KEYS[1], ARGV[1]) end
        """

    let connection: RedisConnection
    private(set) var checkpoint: Checkpoint?

    init(_ port: RedisPort) async throws {
        connection = try await RedisConnection(port)
        guard let text = try await connection.call([["GET", Self.key]])[0].bytes?.text else {
            return
        }
        let words: [String] = text.split(separator: " ").map(String.init)
        guard words.count == 5, let state = Checkpoint.State(rawValue: words[0]),
            let offset = Int64(words[2]),
            let database = Int64(words[3])
        else {
            throw MirrorError.blocked("the target's key \(Self.key) is not a mirror's checkpoint")
        }
        checkpoint = Checkpoint(
            state: state,
            history: words[1],
            offset: offset,
            database: database,
            writer: words[4]
        )
    }

    /// The keys of all databases, without the checkpoint.
    func keyCount() async throws -> Int64 {
        let commands = (0..<MirrorLimits.redisDatabases).flatMap {
            [["SELECT", ByteSlice(decimal: $0)], ["DBSIZE"]] as [RedisCommand]
        }
        return try await connection.call(commands).compactMap(\.integer).saturatingSum
            - (checkpoint == nil ? 0 : 1)
    }

    /// Nil removes the checkpoint.
    func record(_ next: Checkpoint?) async throws {
        try await call([next.map { ["SET", Self.key, $0.text] } ?? ["DEL", Self.key]])
        checkpoint = next
    }

    /// Applies replicated commands exactly once, or throws and leaves the copy incomplete or unchanged.
    func apply(_ batch: CommandBatch, reaching next: Checkpoint) async throws {
        var incomplete: Checkpoint = checkpoint ?? next
        incomplete.state = .incomplete
        let isScriptable: Bool =
            batch.byteCount <= 2 * MirrorLimits.redisBatchBytes
            && batch.wordCount <= 4 * MirrorLimits.rdbPiece.elements
            && batch.commands.allSatisfy {
                $0.count <= MirrorLimits.scriptArgumentsMax
                    && !["flushall", "flushdb", "script", "eval", "evalsha"].contains($0[0])
            }
        guard !isScriptable else {
            var script: RedisCommand = [
                "EVAL", Self.application, "1", Self.key, incomplete.text, next.text,
            ]
            for command in [["select", ByteSlice(decimal: incomplete.database)]] + batch.commands {
                script += [ByteSlice(decimal: command.count)] + command
            }
            try await call([script])
            checkpoint = next
            return
        }
        try await record(incomplete)
        var (database, part) = (incomplete.database, CommandBatch())
        for command in batch.commands {
            let isAlone: Bool = ["select", "flushall", "flushdb"].contains(command[0])
            if isAlone || part.isFull {
                try await call(part.commands, in: database)
                part = CommandBatch()
            }
            switch command[0] {
            case "select": database = command.last?.integer ?? -1
            case "flushall": try await clear()
            case "flushdb": try await clear(database..<database + 1)
            default: part.add(command)
            }
        }
        try await call(part.commands, in: database)
        try await record(next)
    }

    /// Deletes every key but the checkpoint, which a flush would take too.
    func clear(_ databases: Range<Int64> = 0..<MirrorLimits.redisDatabases) async throws {
        try await forEachPage(of: databases) { database, keys in
            try await call([["UNLINK"] + keys], in: database)
        }
    }

    /// Fences the mirror, lets the keys expire again, and removes the checkpoint; it can be repeated.
    func promote(acceptsIncomplete: Bool) async throws {
        let promoted = Checkpoint(state: .promoted, writer: "-")
        let refused: ByteSlice = acceptsIncomplete ? "^$" : "^incomplete"
        guard
            try await connection.call([["EVAL", Self.fence, "1", Self.key, promoted.text, refused]])
                != [.null]
        else {
            throw MirrorError.blocked(
                "the copy has become incomplete, or is gone; nothing was promoted"
            )
        }
        checkpoint = promoted
        try await forEachPage(of: 0..<MirrorLimits.redisDatabases) { database, keys in
            let release: RedisCommand = ["EVAL", HeldExpiry.keyRelease, "1", Self.key] + keys
            var scans: [RedisCommand] = try await connection.call([release])[0].elements.compactMap(
                \.bytes
            ).map {
                ["EVAL", HeldExpiry.fieldRelease, "1", $0, "0"]
            }
            while !scans.isEmpty {
                scans = zip(scans, try await connection.call(scans)).compactMap { scan, reply in
                    reply.bytes.flatMap { $0 == "0" ? nil : scan.dropLast() + [$0] }
                }
            }
        }
        try await record(nil)
    }

    /// Executes commands at once, unless another process has changed the checkpoint.
    func execute(_ commands: [RedisCommand], in database: Int64) async throws -> [Reply] {
        let seen: [Reply] = try await connection.call([
            ["SELECT", "0"], ["WATCH", Self.key], ["GET", Self.key],
        ])
        guard seen[2].bytes == checkpoint?.text else { throw Conflict() }
        let transaction: [RedisCommand] =
            [["SELECT", ByteSlice(decimal: database)], ["MULTI"]] + commands + [["EXEC"]]
        guard case .array(let replies)? = try await connection.call(transaction).last else {
            throw Conflict()
        }
        return replies
    }

    private func call(_ commands: [RedisCommand], in database: Int64 = 0) async throws {
        guard !commands.isEmpty else { return }
        _ = try connection.checked(try await execute(commands, in: database), to: commands)
    }

    /// Calls `body` while the page's database is selected.
    private func forEachPage(
        of databases: Range<Int64>,
        _ body: (Int64, [ByteSlice]) async throws -> Void
    ) async throws {
        for database in databases {
            var cursor: ByteSlice = "0"
            repeat {
                let scan: [RedisCommand] = [
                    ["SELECT", ByteSlice(decimal: database)], ["SCAN", cursor, "COUNT", "1000"],
                ]
                let page: [Reply] = try await connection.call(scan)[1].elements
                cursor = page.first?.bytes ?? "0"
                let keys = (page.last?.elements ?? []).compactMap(\.bytes).filter {
                    database != 0 || $0 != Self.key
                }
                if !keys.isEmpty { try await body(database, keys) }
            } while cursor != "0"
        }
    }
}
