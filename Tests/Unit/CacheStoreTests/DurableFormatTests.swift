import MartletBytes
import MartletKeyspace
import MartletKeyspaceWire
import MartletModel
import MartletRESPWire
import Testing

@testable import MartletCacheStore

/// The log entry and the rows of feature level 15, which every later version must read.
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

    @Test func theRowsAreWritten() throws {
        let partitions = DurablePartitions()
        _ = try partitions.execute(partitions.batch(Self.commands.map(\.words)))
        let table = partitions.keyspaces[0].rowTable
        let changes: [RowWrites.Change] = try table.rows(at: 0..<99).map {
            ($0.key, try table.value(of: $0))
        }
        #expect(
            RowCodec.encode(RowWrites(base: .initial, changes: changes, needsRoom: true))
                == Self.entry
        )
    }
}
