import MartletModel
import Testing

@Suite struct FNV1aTests {
    /// Nodes and groups of consumers are numbered by it: another number would be another node.
    @Test(arguments: [
        ("", 0xcbf2_9ce4_8422_2325), ("a", 0xaf63_dc4c_8601_ec8c),
        ("foobar", 0x8594_4171_f739_67e8),
    ])
    func itIsAsItsAuthorsGiveIt(text: String, hash: UInt64) {
        #expect(FNV1a.hash(of: ByteSlice(text)) == hash)
    }
}
