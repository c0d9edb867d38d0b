import MartletBytes
import Testing

@testable import MartletClientCore

struct KeyPartitionTests {
    /// The values that Kafka's own tests hold its client for Java to.
    @Test(arguments: [
        ("21", -973_932_308), ("foobar", -790_332_482),
        ("a-little-bit-long-string", -985_981_536),
        ("a-little-bit-longer-string", -1_486_304_829),
        ("lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8", -58_897_971), ("abc", 479_470_107),
    ])
    func keysHaveTheHashesOfKafkasClient(_ key: String, hash: Int32) {
        #expect(KeyPartition.murmur2(ByteSlice(key)) == UInt32(bitPattern: hash))
    }

    @Test func aRangeIsSharedOutByTopicInTheOrderOfTheMembers() {
        let members = [
            RangeAssignment.Member(id: "b", topics: ["x", "y"]),
            RangeAssignment.Member(id: "a", topics: ["x"]),
            RangeAssignment.Member(id: "c", topics: ["x", "unknown"]),
        ]
        let shares = RangeAssignment.of(members, ["x": 5, "y": 2])
        let readable = shares.map {
            $0.map { "\($0.topic)\($0.partitions)" }.joined(separator: " ")
        }
        #expect(readable == ["x[2, 3] y[0, 1]", "x[0, 1]", "x[4]"])
    }
}
