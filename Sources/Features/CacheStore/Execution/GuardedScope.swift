internal import MartletFormats
internal import MartletModel

/// Keeps a unit within its `Reach` wherever it uses keys that the receiving node has not checked.
final class GuardedScope {
    private static let denial = CommandError("NOPERM No permissions to access a key")

    let scope: any KeyScope

    /// Why the whole unit must be undone.
    var refusal: CommandError?
    private let reach: Reach

    /// 0.2.0 sends no rights on a script's declared keys, because it has checked them.
    private let trustsDeclared: Bool
    private var declared = KeySet()
    private var isScript = false

    init(_ scope: any KeyScope, for batch: Batch) {
        (self.scope, reach, trustsDeclared) = (scope, batch.reach, !batch.isFinalized)
    }

    func begin(_ operation: Operation) {
        if operation.command.reachesOtherKeys { declared = KeySet(operation.keys) }
        isScript = operation.isScript
    }

    func load(_ key: CacheKey, for access: Command.Access) throws(CommandError) {
        let isDeclared = declared.contains(key)
        if !isDeclared {
            let isInSlot =
                reach.spansSlots
                || declared.keys.first.map { HashSlot.of($0.bytes) } == HashSlot.of(key.bytes)
            try require(isInSlot && reach.rights(on: key.bytes).contains(.home(in: key.database)))
        }
        if !(isDeclared && isScript && trustsDeclared) { try authorize(access, on: key.bytes) }
        try scope.load(key, for: access)
    }

    func authorize(_ access: Command.Access, on name: ByteSlice) throws(CommandError) {
        guard reach.rights(on: name).contains(Reach.Rights(access)) else { throw Self.denial }
    }

    func clear(_ database: UInt8?) throws(CommandError) {
        try require(
            CacheKey.databases(database).allSatisfy { reach.includesAllKeys(under: .empty, in: $0) }
        )
        try scope.clear(database)
    }

    /// Executes `DBSIZE`, `KEYS`, `SCAN` or `RANDOMKEY`.
    func list(_ operation: Operation, reply: inout RESPWriter) throws(CommandError) {
        let (request, database) = (operation.request, operation.database)
        let plan = operation.command == .scan ? try ScanPlan(request) : nil
        let pattern =
            operation.command == .keys ? try ScanOptions.pattern(request[1]) : plan?.options.pattern
        try require(
            reach.includesAllKeys(under: Glob.literalPrefix(of: pattern ?? "*"), in: database)
        )
        let isVisible = { [reach] (key: ByteSlice) in reach.rights(on: key).contains(.list) }
        if let plan {
            let (cursor, keys) = try scope.scan(plan, in: database)
            reply.array(2)
            reply.text(String(cursor))
            reply.bulks(keys.filter(isVisible))
        } else if let pattern {
            reply.bulks(try scope.keys(matching: pattern, in: database).filter(isVisible))
        } else if operation.command == .dbsize {
            reply.integer(try scope.countKeys(in: database))
        } else {
            var key = try scope.randomKey(in: database)
            if let hidden = key, !isVisible(hidden) {
                // The hidden key is random, and so is its slot.
                let keys = try scope.keys(matching: "*", in: database).filter(isVisible)
                key = keys.isEmpty ? nil : keys[HashSlot.of(hidden) % keys.count]
            }
            reply.bulk(key)
        }
    }

    private func require(_ isHere: Bool) throws(CommandError) {
        guard !isHere else { return }
        refusal = .severalHomes
        throw .severalHomes
    }
}

extension CommandError {
    public static let severalHomes = CommandError(
        "CROSSSLOT not executed: a command, script or transaction can use only the keys of one durable "
            + "prefix, or only volatile and backed keys; under a split prefix, a script needs one hash tag"
    )
}
