import Foundation
import MartletFuzzTargets
import MartletModel
import Testing

/// Files that real servers wrote are too long for the damage that every target's samples get.
@Suite struct RDBDamageTests {
    @Test(arguments: ["redis-6.2", "redis-7.4", "valkey-9.1"])
    func aChangeOfAnyByteCausesNoFault(_ name: String) throws {
        let target = try #require(FuzzTarget.named("rdb-file"))
        let path: URL = URL(filePath: #filePath).deletingLastPathComponent()
            .appending(path: "../Corpus/rdb-file/\(name)")
        let file = [UInt8](try Data(contentsOf: path))
        for place in file.indices {
            for byte in [file[place] ^ 1 << (place % 8), 0x81] {
                var damaged: [UInt8] = file
                damaged[place] = byte
                #expect(target.run(ByteSlice(damaged)) == [], "byte \(place)")
            }
        }
    }
}
