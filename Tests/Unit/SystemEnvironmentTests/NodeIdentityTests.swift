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
}
