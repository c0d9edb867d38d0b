import MartletModel
import Testing

@testable import MartletStreams

struct ConsumerMembersTests {
    @Test func theTotalsAreThoseOfTheCurrentMembers() {
        let subscriptions: [[ByteSlice]] = [[], ["a"], ["a", "bb"], ["ccc"], ["bb", "bb"]]
        let patterns: [ByteSlice?] = [nil, "x.*", nil, "y.*", "x.*", nil, nil]
        var members = ConsumerMembers()
        for step in 0..<500 {
            var member = ConsumerMember(id: ByteSlice("m\(step % 3)"))
            member.subscription = subscriptions[step / 2 % subscriptions.count]
            member.pattern = patterns[step % patterns.count]
            members[member.id] = step % 11 < 3 ? nil : member
            let all = members.byID.values
            #expect(members.topicNames == Set(all.flatMap(\.subscription)).sorted())
            #expect(members.topicPatterns == Set(all.compactMap(\.pattern)).sorted())
            #expect(members.footprint == all.reduce(0) { $0 + Footprint.of($1) })
            #expect(members.subscriptionBytes == all.flatMap(\.subscription).byteCount)
        }
    }
}
