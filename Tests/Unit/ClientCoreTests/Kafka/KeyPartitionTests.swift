import MartletBytes
import Testing

@testable import MartletClientCore

struct KeyPartitionTests {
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
