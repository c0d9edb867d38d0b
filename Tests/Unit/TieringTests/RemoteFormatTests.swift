import Bytes
import Model
import Streams
import Testing

@testable import Tiering

private let key = ByteSlice([UInt8](1...32))

private func hex(_ bytes: ByteSlice) -> String {
    bytes.array.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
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
                var (damaged, bytes) = (built, built[keyPath: path].array)
                bytes[position] ^= 1
                damaged[keyPath: path] = ByteSlice(bytes)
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
        let batches = try Partition(records: 1).batches
        let built = BuiltSegment(batches, key: key)
        let command = RemoteLogCommand.append(built.segment, from: .zero, tombstonesEnd: .zero)
        #expect(hex(BuiltSegment(batches).storedIndex) == "FIXTURE1")
        #expect(hex(built.parts[0]) == "FIXTURE2")
        #expect(hex(command.encoded) == "FIXTURE3")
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
