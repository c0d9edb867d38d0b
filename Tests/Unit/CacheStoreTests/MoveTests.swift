import MartletController
import MartletFormats
import MartletKeyspace
import MartletModel
import Testing

@testable import MartletCacheStore

/// A move of the keys under `m:` at layout 2, in single steps.
private final class Move {
    static let filter = KeyFilter("m:", exceptInFirst: ["m:stay"], inOthers: [])

    let source: DurablePartitions
    let target: DurablePartitions
    var staged: StagedKeys?
    private(set) var readers: [PartitionReader]
    private(set) var sequence: UInt64 = 0

    init(from source: DurablePartitions, to count: Int, staged: StagedKeys? = nil) throws {
        (self.source, target, self.staged) = (source, DurablePartitions(count: count), staged)
        readers = source.keyspaces.map { _ in PartitionReader(needsWholeKeys: staged != nil) }
        try complete(in: source) { _ in .begin(.source, Self.filter) }
        try complete(in: target) { _ in .begin(.target, Self.filter) }
    }

    var lag: MoveLag { readers.map(\.lag).max() ?? .none }

    func batch(_ step: MoveStep, in index: Int, layout: UInt64 = 2) -> Batch {
        var step = step
        sequence += 1
        step.sequence = sequence
        return Batch(
            .move(step.encoded),
            in: source.prefix.partition(index),
            of: .default,
            layout: layout
        )
    }

    @discardableResult
    func send(_ batch: Batch, to home: DurablePartitions) throws -> MoveReply {
        try MoveReply(decoding: #require(home.execute(batch).separateReplies.first?.decoded.bytes))
    }

    func complete(
        in home: DurablePartitions,
        layout: UInt64 = 2,
        _ step: (UInt64) -> MoveStep
    ) throws {
        for index in home.keyspaces.indices {
            var reply = try send(batch(step(0), in: index, layout: layout), to: home)
            while !reply.isComplete {
                reply = try send(batch(step(reply.number), in: index, layout: layout), to: home)
            }
        }
    }

    /// Returns the size of what it has copied.
    @discardableResult
    func step() throws -> Int {
        var byteCount = 0
        for index in readers.indices {
            let pieces = readers[index].receive(
                try send(batch(readers[index].step, in: index), to: source)
            )
            byteCount += pieces.reduce(0) { $0 + $1.byteCount }
            try write(pieces)
        }
        return byteCount
    }

    func write(_ pieces: [KeyPiece]) throws {
        for piece in pieces {
            if let staged {
                try staged.add(piece)
            } else {
                let index = target.prefix.index(ofSlot: HashSlot.of(piece.key.bytes))
                try send(batch(.write([piece]), in: index), to: target)
            }
        }
    }

    @discardableResult
    func copy(until goal: MoveLag) throws -> Int {
        var byteCount = 0
        for _ in 0..<1_000 where lag > goal { byteCount += try step() }
        #expect(lag <= goal)
        return byteCount
    }

    func seal() throws {
        try complete(in: source) { _ in .seal }
        for index in readers.indices { readers[index].noteSeal() }
    }

    func release(at layout: UInt64) throws {
        for home in [source, target] {
            try complete(in: home, layout: layout) { .purge(from: $0) }
            try complete(in: home, layout: layout) { _ in .end }
            try home.settle()
        }
    }
}

extension DurablePartitions {
    /// Nil if the batch is rejected.
    @discardableResult
    fileprivate func run(_ line: String, at layout: UInt64) throws -> Reply? {
        var batch = try batch(line)
        batch.rules = layout
        return try execute(batch).separateReplies.first?.decoded
    }

    fileprivate func contents(of key: String, at layout: UInt64) throws -> [Reply?] {
        try [
            "get \(key)", "pexpiretime \(key)", "lrange \(key) 0 -1",
            "zrange \(key) 0 -1 withscores",
            "hgetall \(key)", "hpexpiretime \(key) fields 2 1 2", "xinfo stream \(key) full",
        ].map { try run($0, at: layout) }
    }
}

@Suite struct MoveTests {
    /// A list of this length takes three pieces.
    private static let long = (0..<9_000).map(String.init).joined(separator: " ")
    private static let keys = (0..<8).map { "m:{\($0 / 2)}\($0)" }

    private static func command(_ random: inout EvictionPolicy) -> String {
        let (index, number) = (random.random(below: keys.count), 1 + random.random(below: 3))
        let (key, sibling) = (keys[index], keys[index ^ 1])
        let commands = [
            "set \(key) \(number)", "del \(key)", "rename \(key) \(sibling)",
            "pexpire \(key) \(number)00",
            "persist \(key)", "rpush \(key) \(number)", "lpop \(key)", "ltrim \(key) 2 -3",
            "lset \(key) -2 x",
            "zadd \(key) \(index) \(number)", "zpopmin \(key)", "hset \(key) \(number) v",
            "hdel \(key) \(number)",
            "hpexpire \(key) 90000 fields 1 \(number)", "xadd \(key) * a b",
            "xgroup create \(key) g 0",
            "xreadgroup group g c count 1 streams \(key) >",
        ]
        return commands[random.random(below: commands.count)]
    }

    /// With `throughMemory`, the keys go into a store, and from there into rows again.
    @Test(arguments: 1...UInt64(4), [false, true])
    func keysArriveAsTheyWereAtTheSeal(seed: UInt64, throughMemory: Bool) throws {
        var random = EvictionPolicy(.lru, seed: seed)
        let (source, model) = (DurablePartitions(count: 2), DurablePartitions())
        func run(_ line: String, at layout: UInt64) throws {
            #expect(try source.run(line, at: layout) == model.run(line), "\(line.prefix(40))")
        }
        for key in [Self.keys[0], Self.keys[4]] { try run("rpush \(key) \(Self.long)", at: 0) }
        for _ in 0..<20 { try run(Self.command(&random), at: 0) }
        var watches: [(key: String, versions: [Int64])] = []
        func watch(_ key: String, at layout: UInt64) throws {
            let versions = try [source, model].map {
                try #require(try $0.run("keyversion \(key)", at: layout)?.integer)
            }
            watches.append((key, versions))
        }
        for key in Self.keys + ["m:absent"] { try watch(key, at: 0) }
        let move = try Move(from: source, to: 3, staged: throughMemory ? StagedKeys() : nil)
        for _ in 0..<20 {
            for _ in 0..<3 { try run(Self.command(&random), at: 2) }
            try watch(Self.keys[random.random(below: Self.keys.count)], at: 2)
            for home in [source, model, move.target] { home.now += 20 }
            try move.step()
            for home in [source, move.target] { _ = try home.round([], in: 0, sweeps: true) }
        }
        try move.seal()
        try move.copy(until: .none)
        if let staged = move.staged.take() {
            let store = Store(limitBytes: .max, policy: EvictionPolicy(.lru, seed: 1))
            while staged.install(in: store, of: .default, now: model.now, limit: 3) {}
            for name in Self.keys + ["m:absent"] {
                try move.write(
                    ExportedKey(CacheKey(ByteSlice(name)), of: .default, in: store, now: model.now)
                        .pieces()
                )
            }
        }
        try move.release(at: 3)
        for key in Self.keys {
            #expect(
                try move.target.contents(of: key, at: 3) == model.contents(of: key, at: 0),
                "\(key)"
            )
        }
        for (key, versions) in watches {
            #expect(
                try move.target.run("checkversion \(key) \(versions[0])", at: 3)
                    == model.run("checkversion \(key) \(versions[1])"),
                "\(key)"
            )
        }
        #expect(source.rowCount == 2, "only the floors remain")
    }

    @Test func theSealedCopyTakesOnlyTheChangedElements() throws {
        let source = DurablePartitions()
        try source.run("rpush m:list \(Self.long)")
        let move = try Move(from: source, to: 1)
        try move.copy(until: .none)
        try source.run("lmove m:list m:list left right", at: 2)
        try move.seal()
        #expect(try move.copy(until: .none) < 4 * KeyPiece.rowBytes)
        #expect(try move.target.run("lindex m:list -1", at: 3) == .bulk("0"))
    }

    @Test(arguments: [3, 4] as [UInt64])
    func eachLayoutShowsEveryKeyOnce(layout: UInt64) throws {
        let source = DurablePartitions()
        try source.run("mset m:a 1 m:b 2 m:stay 3 other 4")
        let move = try Move(from: source, to: 1)
        func sizes(at layout: UInt64) throws -> [Int64?] {
            try [source, move.target].map { try $0.run("dbsize", at: layout)?.integer }
        }
        try move.copy(until: .none)
        #expect(try sizes(at: 1) == [nil, nil] && sizes(at: 2) == [4, 0])
        try move.seal()
        let expected: [Int64?] = layout == 3 ? [2, 2] : [4, 0]
        #expect(try sizes(at: 2) == [nil, 0] && sizes(at: layout) == expected)
        try move.release(at: layout)
        #expect(try sizes(at: 2) == [nil, nil] && sizes(at: layout) == expected)
    }

    @Test func aSealWaitsForPreparedTransactions() throws {
        let source = DurablePartitions(count: 2)
        let move = try Move(from: source, to: 1)
        let keys = ["a", "b", "c"].map { "m:{\($0)}" }
        var held: [Batch] = []
        try source.drive(source.spanning(keys.map { "set \($0) 1" })) { _, batch in
            var batch = batch
            batch.rules = 2
            guard case .commit? = batch.durable?.action else { return try source.execute(batch) }
            held.append(batch)
            return nil
        }
        try move.seal()
        for _ in 0..<8 { try move.step() }
        #expect(move.lag == .close)
        _ = try source.execute(#require(held.first))
        try source.settle()
        try move.copy(until: .none)
        #expect(try move.target.run("dbsize", at: 3) == .integer(3))
    }

    @Test func aLateWriteIsRefused() throws {
        let move = try Move(from: DurablePartitions(), to: 1)
        let piece = KeyPiece(CacheKey("m:a"), Store.Value("old"))
        let late = move.batch(.write([piece]), in: 0)
        try move.write([piece])
        try move.target.run("set m:a new", at: 3)
        #expect(try move.target.execute(late).separateReplies.first?.isErrorReply == true)
        #expect(try move.target.run("get m:a", at: 3) == .bulk("new"))
    }

    @Test func aProlongedKeyDoesNotExpireInTheTarget() throws {
        let source = DurablePartitions()
        for line in ["rpush m:a 1 2", "pexpire m:a 10"] { try source.run(line) }
        let move = try Move(from: source, to: 1)
        try move.copy(until: .none)
        try source.run("persist m:a", at: 2)
        move.target.now += 2_000
        _ = try move.target.round([], in: 0, sweeps: true)
        try move.seal()
        try move.copy(until: .none)
        #expect(try move.target.run("lindex m:a 1", at: 3) == .bulk("2"))
    }

    /// The rows of feature level 16, which every later version must read.
    @Test func theRowsKeepTheirFormat() throws {
        let source = DurablePartitions()
        _ = try Move(from: source, to: 1)
        try source.run("set m:a 1", at: 2)
        let table = source.keyspaces[0].rowTable
        let rows = try table.rows(at: 0..<9).filter { $0.key[0] != RowTag.key.rawValue }
            .flatMap { [$0.key.array, try table.value(of: $0).array] }
        let expected: [[UInt8]] = [
            [0x64, 0, 0, 0, 0, 0, 0, 0, 3], [1, 0, 3] + Array("m:a".utf8) + [0, 0, 0],
            [0x76], [2, 2, 1, 1, 2, 0x6d, 0x3a, 1, 1, 6] + Array("m:stay".utf8) + [1, 0],
        ]
        #expect(rows == expected)
    }
}
