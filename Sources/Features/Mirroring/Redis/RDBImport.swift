internal import MartletFormats
internal import MartletModel
public import MartletResources

/// The import of an RDB file: it is checked and compared with the target before anything is written.
public struct RDBImport {
    public static let overwriteRisk = "existing-keys"

    private let port: RedisPort
    private let snapshot: RDBSnapshot

    /// The file's keys that have not expired, and those of them that the target has.
    public let keyCount: Int
    public let existingCount: Int
    private let examples: [String]

    public init(_ source: @escaping RDBSnapshot.Source, into port: RedisPort) async throws {
        let (connection, start) = (try await RedisConnection(port), wallTime())
        var (count, existing, examples) = (0, 0, [String]())
        var (database, questions) = (UInt64(0), CommandBatch())
        func ask() async throws {
            let commands: [RedisCommand] =
                [["SELECT", ByteSlice(decimal: database)]] + questions.commands
            questions = CommandBatch()
            for (reply, command) in zip(try await connection.call(commands), commands)
            where reply == .integer(1) {
                existing += 1
                if examples.count < 3 { examples.append(command[1].excerpt) }
            }
        }
        snapshot = try await RDBSnapshot(source) { piece in
            guard piece.expiresAt == 0 || piece.expiresAt > start else { return }
            if piece.database != database || questions.isFull { try await ask() }
            (database, count) = (piece.database, count + 1)
            questions.add(["EXISTS", piece.key.compacted])
        }
        try await ask()
        (self.port, keyCount, existingCount, self.examples) = (port, count, existing, examples)
    }

    public func plan(skipsExisting: Bool) -> LossPlan {
        var plan = LossPlan("import \(keyCount) keys")
        if existingCount > 0, !skipsExisting {
            plan.add(
                .loss,
                Self.overwriteRisk,
                "\(existingCount) of the keys exist and would be overwritten, such as \(examples.joined(separator: ", "))",
                fix: "add --skip-existing to keep them, which also continues an interrupted import"
            )
        }
        if !snapshot.isVerified {
            plan.add(
                .unknown,
                "unverified-file",
                "the file has no checksum, so damage to its values cannot be detected",
                fix: "save it again with 'rdbchecksum yes'"
            )
        }
        return plan
    }

    /// Returns how many keys were written, and how many existed and were kept.
    public func run(replacing replaces: Bool) async throws -> (imported: Int, kept: Int) {
        let connection = try await RedisConnection(port)
        var loader = SnapshotLoader(connection, replaces: replaces) { database, commands in
            try await connection.call([["SELECT", ByteSlice(decimal: database)]])
            return try await connection.replies(to: commands)
        }
        try await loader.load(snapshot)
        return (loader.sentCount - loader.keptCount, loader.keptCount)
    }
}
