import MartletModel
import MartletStreams
import Testing

@testable import MartletNodeRuntime

private let key = ByteSlice([UInt8](1...32))

private func bytes(_ hex: String) -> ByteSlice {
    let digits = hex.compactMap(\.hexDigitValue)
    let values: [UInt8] = (0..<digits.count / 2).map {
        UInt8(16 * digits[2 * $0] + digits[2 * $0 + 1])
    }
    return ByteSlice(values)
}

struct RemoteFormatTests {
    @Test(arguments: [nil, key])
    func batchesComeBackAsTheyWere(key: ByteSlice?) throws {
        let batches = try Partition(records: 11).batches
        let built = BuiltSegment(batches, key: key)
        #expect(try built.blocks().flatMap(\.batches).map(\.stamped) == batches.map(\.stamped))
        #expect(built.parts.count == 3 && built.segment.endOffset == Offset(11))
        #expect(built.segment.retentionTimestamp == 10)
        #expect(built.parts[0].text.contains("secret value") == (key == nil))
    }

    @Test(arguments: [nil, key])
    func everyFlippedByteIsAnError(key: ByteSlice?) throws {
        let built = BuiltSegment(try Partition(records: 3).batches, key: key)
        for path in [\BuiltSegment.storedIndex, \BuiltSegment.parts[0]] {
            for position in 0..<built[keyPath: path].count {
                var (damaged, flipped) = (built, built[keyPath: path].array)
                flipped[position] ^= 1
                damaged[keyPath: path] = ByteSlice(flipped)
                #expect(throws: DecodeError.self) { try damaged.blocks() }
            }
        }
    }

    @Test func anEncryptedBlockOpensOnlyInItsPlace() throws {
        let cipher = SegmentCipher(
            BuiltSegment(try Partition(records: 1).batches, key: key).segment
        )
        let stored = cipher.seal("block", block: 1)
        #expect(try cipher.open(stored, block: 1, checksum: CRC32C.of(stored)) == "block")
        #expect(throws: DecodeError.self) {
            try cipher.open(stored, block: 2, checksum: CRC32C.of(stored))
        }
    }

    /// Objects outlive releases, so these bytes must stay readable.
    @Test func formatOneIsStable() throws {
        let batch = bytes(
            """
            0000000000000000000000390000000102ae59b08f00000000000000000000000003e80000000000
            0003e8ffffffffffffffffffffffffffff000000010e00000001027600
            """
        )
        let plainIndex = bytes(
            """
            4d52544c544945520100000001000000010000000100000000000000e80300000000000000000000
            00000000450000002832e4fd030000000000000001000000000000000200000000000000
            """
        )
        let part = bytes(
            """
            737e90d8c61d596beaf769b1883309517184af040b15375fdd924c921f4bcf5868c79f795350942a
            368316f890b6992301094f47ac7746263e5c3e6f5f0b294f1055943d6ccb0997cdb5d58f6f72f311
            138894a537
            """
        )
        let index = bytes(
            """
            8108c20f9538951d605d9e94abeb261633b7b8cbd136a0bf593d5a32b14c6710e37cde36995d9f8a
            79431d1094ab84226f82bf59d545fd0600cfcbaa9afc2af2d0e09890b6ced74791456bc0fe5422b0
            f882085ae8dd3b79049659d8
            """
        )
        let command = bytes(
            """
            02000000000000000007000000000000000000000000000000010000000000000045000000e80300
            0000000000e803000000000000fcccc8d5200102030405060708090a0b0c0d0e0f10111213141516
            1718191a1b1c1d1e1f2000000000000000000000000000000000
            """
        )
        let batches = [try StoredBatch(stamped: batch)]
        let (plain, encrypted) = (BuiltSegment(batches), BuiltSegment(batches, key: key))
        #expect(plain.parts == [batch] && plain.storedIndex == plainIndex)
        #expect(encrypted.parts == [part] && encrypted.storedIndex == index)
        #expect(try encrypted.blocks().map(\.bytes) == [batch])
        let append = RemoteLogCommand.append(encrypted.segment, from: .zero, tombstonesEnd: .zero)
        #expect(try RemoteLogCommand(decoding: command) == append)
    }

    @Test func onlyOurOwnKeysAreParsed() {
        let keys = RemoteKeys(namespace: "ours")
        let id = RemoteSegment.ID(generation: 10, nonce: 11)
        let key = keys.key(of: id, part: 2, in: GroupID(20))
        #expect(
            key == "tiered/ours/partitions/0000000000000014/000000000000000a-000000000000000b.2"
        )
        #expect(keys.parse(key)?.id == id)
        #expect(keys.parse(keys.key(of: id, part: nil, in: GroupID(20)))?.group == GroupID(20))
        let foreign = RemoteKeys(namespace: "them").key(of: id, part: 2, in: GroupID(20))
        for other in [foreign, key + ".bak", key + "x", keys.partitions + "14/a-b.2", ""] {
            #expect(keys.parse(other) == nil)
        }
    }
}
