import MartletModel
import Testing

@testable import MartletController

@Suite struct ACLSearchTests {
    /// Every name of up to three characters from an alphabet that sorts around the wildcard.
    private static let names: [ByteSlice] = {
        let letters = ["!", "*", "a", "b"]
        let pairs = letters.flatMap { first in letters.map { first + $0 } }
        return (letters + pairs + pairs.flatMap { pair in letters.map { pair + $0 } })
            .map { ByteSlice($0) }
    }()

    @Test(arguments: 1...30 as ClosedRange<UInt64>)
    func theSearchFindsExactlyTheRulesThatCoverAResource(seed: UInt64) {
        var state = seed
        func pick<Item>(_ items: [Item]) -> Item {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return items[Int(state >> 33) % items.count]
        }
        var tenant = TenantRecord(id: .default, name: "default")
        tenant.acls = (0..<seed * 8).map {
            ACLBinding(
                pick([.topic, .group, .cacheKey]),
                pick(Array(Self.names.prefix(pick([4, 20, 84])))),
                pattern: pick([.literal, .prefixed]),
                principal: "User:u\($0)",
                operation: .read
            )
        }
        for name in Self.names + [.empty] {
            let resource = ACLResource(pick([.topic, .group, .keyspace, .cacheKey]), name)
            var examined: Set<ACLBinding> = []
            let isFound = tenant.acls.containsRule(covering: resource) {
                examined.insert($0)
                return false
            }
            #expect(!isFound && examined == Set(tenant.acls.filter { $0.covers(resource) }))
            #expect(tenant.acls.containsRule(covering: resource) == !examined.isEmpty)
        }
    }
}
