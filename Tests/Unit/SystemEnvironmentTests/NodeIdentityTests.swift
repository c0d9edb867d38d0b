import MartletModel
import Testing

@testable import MartletSystemEnvironment

@Suite struct NodeIdentityTests {
    /// That release escaped only quotes and backslashes.
    @Test func aFileOfTheFirstReleaseIsRead() throws {
        let text = """
            {
              "format": 1,
              "cluster": "ffffffffffffffff",
              "node": "7",
              "name": "\u{301}a\t\\"b\\\\",
              "boots": 3,
              "incarnation": "1f",
              "refused": "one\ntwo"
            }

            """
        let identity = try #require(NodeIdentity(text))
        #expect(identity.cluster == ClusterID(.max))
        #expect(identity.name == "\u{301}a\t\"b\\")
        #expect(identity.boots == 3)
        #expect(identity.incarnation == Incarnation(0x1f))
        #expect(identity.refusal == "one\ntwo")
        #expect(NodeIdentity(identity.text) == identity)
    }

    private func stored(format: Int, shards: String?, key: String?) -> NodeIdentity? {
        let optional = [
            shards.map { #""shards": "\#($0)","# }, key.map { #""dataKey": "\#($0)","# },
        ]
        return NodeIdentity(
            #"{"format": \#(format), \#(optional.compactMap(\.self).joined()) "#
                + #""cluster": "1", "node": "7", "name": "a", "boots": 3, "incarnation": "1f"}"#
        )
    }

    @Test(
        arguments: [
            (1, nil, nil, 1), (3, nil, "k", 3), (2, "0:2", nil, 2), (3, "0:1,9:2", "k", 3),
            (4, "0:2", nil, 4), (4, "0:2", "k", 4),
        ] as [(Int, String?, String?, Int)]
    )
    func onlyOldFormatsWithSeveralShardsKeepTheCoordinatorsAtHome(
        format: Int,
        shards: String?,
        key: String?,
        written: Int
    ) throws {
        let identity = try #require(stored(format: format, shards: shards, key: key))
        #expect(identity.text.contains(#""format" : \#(written),"#))
        #expect(identity.shards.spreadsCoordinators == (format == 4 || shards == nil))
        #expect(identity.shards.text == shards ?? "0:1" && identity.dataKey == key)
        #expect(NodeIdentity(identity.text) == identity)
    }

    @Test func aFileThatContradictsItsFormatIsInvalid() {
        #expect(stored(format: 1, shards: nil, key: "k") == nil)
        #expect(stored(format: 1, shards: "0:2", key: nil) == nil)
        #expect(stored(format: 2, shards: nil, key: nil) == nil)
        #expect(stored(format: 3, shards: nil, key: nil) == nil)
        #expect(stored(format: 4, shards: nil, key: nil) == nil)
    }
}
