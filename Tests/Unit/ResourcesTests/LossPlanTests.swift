import MartletClientCore
import Testing

@testable import MartletResources

struct LossPlanTests {
    private static let now: Int64 = 1_800_000_000_000

    /// A reset to the end of a partition that has the offsets 5 to 9.
    private func reset(from before: Int64?, to position: RecordPosition) throws -> LossPlan {
        let move = OffsetReset.Move(partition: 0, before: before, offset: 10, range: 5...10)
        return try OffsetReset.plan("reset", [move], to: position, now: Self.now)
    }

    @Test(arguments: [RecordPosition.offset(11), .offset(now), .time(now + 3_600_000)])
    func aPositionPastTheEndIsRefusedIfItSkipsRecords(_ position: RecordPosition) throws {
        for before: Int64? in [nil, 0, 9] {
            #expect(throws: KafkaClientError.self) { try reset(from: before, to: position) }
        }
        #expect(
            try reset(from: 10, to: position).effects.last?.hasSuffix("the end is used") == true
        )
        #expect(try reset(from: .max, to: position).risks.isEmpty)
    }

    @Test(arguments: [RecordPosition.end, .offset(10), .ago(0), .time(now + 1_000)])
    func recordsThatTheRequestSkipsAreAnEffect(_ position: RecordPosition) throws {
        let plan = try reset(from: 2, to: position)
        #expect(plan.risks.isEmpty)
        #expect(plan.effects == ["this skips 5 unread records and replays 0 records"])
    }

    @Test func aNameAcceptsOnlyItsOwnRisks() {
        var plan = LossPlan("remove n1")
        for name in ["a", "b", "a"] { plan.add(.loss, name, "\(name) is lost", fix: "wait") }
        plan.accept(["a", "c"])
        #expect(plan.namesToAccept == ["b"])
        #expect(plan.refusalCause == "b is lost")
    }

    @Test func aGroupLosesOnlyTheMembersThatAreLeftOut() {
        #expect(LossPlan(settingGroup: "g", from: ["al"], to: ["acme/al", "bo"]).isEmpty)
        let plan = LossPlan(settingGroup: "g", from: ["al", "bo"], to: ["bo"])
        #expect(plan.effects == ["the group's ACLs stop applying to al"])
    }
}
