import MartletFormats
import MartletKeyspace
import MartletModel
import Testing

@testable import MartletCacheStore

/// The log entry and the rows of feature levels 15 and 16, which every later version must read.
@Suite struct DurableFormatTests {
    private static let commands = [
        "set s v pxat 9000", "hset h a b", "sadd t a", "zadd z 1.5 a", "rpush l a",
    ]

    /// The base revision, and then the rows of those commands in the order of their keys.
    private static let entry = bytes([
        "01",
        "0965020100c1d04330610262",
        "0965020200c1d043306101",
        "0965020300c1d043306109bff8000000000000",
        "0d65020301bff80000000000006101",
        "1465020401800000000000000000000000000000000261",
        "096b000ef430b5f4a8730276",
        "096b001fdd48072f647a01",
        "096b002d2a7ef80fe36c01",
        "096b002daeb96298fc6801",
        "096b003e13e47f90437401",
        "096d000ef430b5f4a8730a282300000000000000",
        "096d001fdd48072f647a0d000000000000000003010203",
        "096d002d2a7ef80fe36c0d000000000000000004010204",
        "096d002daeb96298fc680d000000000000000001010201",
        "096d003e13e47f9043740d000000000000000002010202",
    ])

    /// Level 16 adds the expiry of fields, and streams.
    private static let laterCommands = [
        "hsetex h pxat 9000 fields 1 a b", "xadd x 1-2 a b", "xgroup create x g 0",
        "xreadgroup group g c streams x >",
    ]

    private static let laterEntry = bytes([
        "01",
        "0965020100c1d04330610262",
        "06650201020061090000000000002328",
        "0e650201020100000000000023286101",
        "156502020200000000000000000100000000000000020501610162",
        "066502020201670501010202",
        "08650202020201006305e807e907",
        "17650202020201010000000000000001000000000000000205e8070163",
        "196502020202010201630000000000000001000000000000000201",
        "096b002daeb96298fc6801",
        "096b003f9fa93c5f937801",
        "096d002daeb96298fc681200000000000000008101a846a846000201",
        "096d003f9fa93c5f93781b0000000000000000850600000b01010102000000006401000202",
    ])

    private static func bytes(_ lines: [String]) -> ByteSlice {
        let digits = lines.joined().compactMap(\.hexDigitValue)
        return ByteSlice(
            stride(from: 0, to: digits.count, by: 2).map { UInt8(16 * digits[$0] + digits[$0 + 1]) }
        )
    }

    @Test func theRowsAreRead() throws {
        let partitions = DurablePartitions()
        let writes = try RowCodec.decode(Self.entry, needsRoom: true)
        _ = try partitions.keyspaces[0].apply(.writeRows(writes), at: .zero).get()
        let replies = try [
            "get s", "pexpiretime s", "hget h a", "smembers t", "zscore z a", "zrank z a",
            "lindex l 0",
        ]
        .map { try partitions.run($0) }
        #expect(
            replies == [
                .bulk("v"), .integer(9_000), .bulk("b"), .array([.bulk("a")]), .bulk("1.5"),
                .integer(0), .bulk("a"),
            ]
        )
    }

    @Test func theLaterRowsAreRead() throws {
        let (stored, built) = (DurablePartitions(), DurablePartitions())
        let writes = try RowCodec.decode(Self.laterEntry, needsRoom: true)
        _ = try stored.keyspaces[0].apply(.writeRows(writes), at: .zero).get()
        for line in Self.laterCommands { try built.run(line) }
        #expect(try stored.run("hpexpiretime h fields 1 a") == .array([.integer(9_000)]))
        #expect(try stored.run("xinfo stream x full") == built.run("xinfo stream x full"))
        #expect(try stored.run("xack x g 1-2") == .integer(1))
    }

    @Test func aWatchRowKeepsItsBytes() {
        let empty = DurablePartitions().keyspaces[0].rowTable
        let written = WatchRows(rows: RowSet(empty, expectedChanges: 1, mayTakeLong: false))
        let read = WatchRows(rows: RowSet(empty, expectedChanges: 1, mayTakeLong: false))
        let key = CacheKey(Self.bytes(["73"]), database: 0)
        let row = Self.bytes(["78000ef430b5f4a873"])
        let value = Self.bytes(["0500000000000000", "2823000000000000"])
        _ = written.watch(key, fresh: 5, now: 9_000)
        #expect(written.rows[row].map(written.rows.value) == value)
        read.rows.setUnchecked(row, to: value)
        #expect(read[key]?.version == 5 && read[key]?.renewedAt == 9_000)
    }

    @Test func historyRowsKeepTheirBytes() throws {
        var keyspace = Keyspace()
        var history = HistoryRows()
        func write(isQuiet: Bool) throws {
            let rows = RowSet(keyspace.rowTable, expectedChanges: 1, mayTakeLong: false)
            rows.setUnchecked("r", to: .empty)
            history.record(in: rows, isQuiet: isQuiet, random: 0xab)
            let writes = RowWrites(base: keyspace.revision, changes: rows.changes, needsRoom: false)
            _ = try keyspace.apply(.writeRows(writes), at: .zero).get()
        }
        func epochs() -> [ByteSlice] {
            keyspace.rowTable.rows(at: 0..<99).map(\.key).filter { $0[0] == 0x68 }
        }
        for isQuiet in [true, false, true, true] { try write(isQuiet: isQuiet) }
        #expect(epochs() == [Self.bytes(["68", "0000000000000002", "00000000000000ab"])])
        let quiet: Row = try #require(keyspace.rowTable.row("q"))
        #expect(quiet.revision == Revision(5))
        #expect(quiet.residentValue == Self.bytes(["0000000000000003"]))
        for _ in 0..<64 {
            history = HistoryRows()
            try write(isQuiet: false)
        }
        #expect(epochs().count == 64)
        #expect(epochs().first == Self.bytes(["68", "0000000000000006", "00000000000000ab"]))
    }

    @Test(arguments: [(commands, entry), (laterCommands, laterEntry)])
    func theRowsAreWritten(_ commands: [String], _ entry: ByteSlice) throws {
        let partitions = DurablePartitions()
        _ = try partitions.execute(partitions.batch(commands.map(\.words)))
        let table = partitions.keyspaces[0].rowTable
        let changes: [RowWrites.Change] = try table.rows(at: 0..<99).map {
            ($0.key, try table.value(of: $0))
        }
        #expect(
            RowCodec.encode(RowWrites(base: .initial, changes: changes, needsRoom: true))
                == entry
        )
    }
}
