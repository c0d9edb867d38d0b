import MartletKeyspace
import MartletModel
import Testing

@Suite struct PermitTests {
    private static func permit(
        _ granted: [(Permission.Kind, ByteSlice, ByteSlice)],
        roles: Int = 1
    ) throws -> Permit {
        var table = AccessTable.guarded
        table.add("ann")
        for role in 0..<roles {
            table.addRole("\(role)")
            table.grant("\(role)", to: "ann")
        }
        for (place, grant) in granted.enumerated() {
            let change = AccessChange.Change.permit(
                "\(place % roles)",
                grant.0,
                grant.1,
                to: grant.2
            )
            #expect(table.refusal(of: change) == nil)
        }
        let user = try #require(table.user(named: "ann"))
        return try table.permit(for: Login(user.login))
    }

    private static func reads(_ permit: Permit, _ key: ByteSlice, _ end: ByteSlice = "") -> Bool {
        (try? permit.checkRead(key, end)) != nil
    }

    @Test func whileItIsOffAndForRootAndTheServerEverythingIsAllowed() throws {
        #expect(try AccessTable().permit(for: .none).isUnlimited)
        let table = AccessTable.guarded
        #expect(try table.permit(for: .server).isUnlimited)
        let root = try #require(table.user(named: "root"))
        #expect(try table.permit(for: Login(root.login)).isUnlimited)
        #expect(throws: AccessRefusal.notLoggedIn) { try table.permit(for: .none) }
        #expect(throws: AccessRefusal.loginEnded) { try table.permit(for: .ended) }
    }

    @Test func readingIsNotWriting() throws {
        let permit = try Self.permit([(.read, "a", "c"), (.write, "c", "e")])
        try permit.checkRead("b")
        try permit.checkWrite("c", "e")
        #expect(throws: AccessRefusal.permissionDenied) { try permit.checkWrite("b") }
        #expect(throws: AccessRefusal.permissionDenied) { try permit.checkRead("c") }
        #expect(throws: AccessRefusal.permissionDenied) { try permit.checkAll() }
    }

    @Test(arguments: [1, 2, 3]) func neighboursCountTogether(roles: Int) throws {
        let permit = try Self.permit(
            [(.read, "a", "c"), (.readWrite, "c", "e"), (.read, "b", "d"), (.read, "x", "\0")],
            roles: roles
        )
        #expect(Self.reads(permit, "a", "e"))
        #expect(Self.reads(permit, "x", "\0"))
        #expect(!Self.reads(permit, "a", "e\0"))
        #expect(!Self.reads(permit, "a", "\0"))
        #expect(!Self.reads(permit, "A", "b"))
        #expect(!Self.reads(permit, "e"))
    }

    /// GHSA-xg4h-6gfc-h4m8: the right on one key is none on all that follow.
    @Test func aKeyIsNoRange() throws {
        let permit = try Self.permit([(.read, "a", "")])
        #expect(Self.reads(permit, "a"))
        #expect(Self.reads(permit, "a", "a\0"))
        #expect(!Self.reads(permit, "a", "b"))
        #expect(!Self.reads(permit, "a", "\0"))
    }

    /// A lease may have a million keys, which are looked through whenever something is put with it.
    @Test func manyKeysAreAllowedByTheirRanges() throws {
        let permit = try Self.permit(
            [(.write, "a", "c"), (.write, "c", "e"), (.write, "x", "y")],
            roles: 2
        )
        let keys: [ByteSlice] = (0..<1000).map { ByteSlice("a\(1000 + $0)") } + ["b", "d", "x"]
        var asked = 0
        let next: (ByteSlice) -> ByteSlice? = { from in
            asked += 1
            return keys.first { $0 >= from }
        }
        try permit.checkWrite(allOf: next)
        #expect(asked == 4)
        #expect(throws: AccessRefusal.permissionDenied) { try permit.checkRead(allOf: next) }
        #expect(throws: AccessRefusal.permissionDenied) {
            try permit.checkWrite { from in (keys + ["y"]).first { $0 >= from } }
        }
        try permit.checkWrite { _ in nil }
    }

    /// Against the obvious way: every key of a small world, one after the other.
    @Test func randomRightsAreThoseOfEachKey() throws {
        let keys: [ByteSlice] = (0..<8).map { ByteSlice([UInt8(97 + $0)]) }
        var random = SystemRandomNumberGenerator()
        for _ in 0..<300 {
            let granted = (0..<Int.random(in: 0...4, using: &random)).map { _ in
                let lower = Int.random(in: 0..<7, using: &random)
                let upper = Int.random(in: lower + 1..<8, using: &random)
                return (Permission.Kind.read, keys[lower], keys[upper])
            }
            let permit = try Self.permit(granted, roles: Int.random(in: 1...3, using: &random))
            let allowed = keys.map { key in granted.contains { $0.1 <= key && key < $0.2 } }
            for lower in 0..<7 {
                for upper in lower + 1..<8 {
                    let isAllowed = allowed[lower..<upper].allSatisfy { $0 }
                    #expect(
                        Self.reads(permit, keys[lower], keys[upper]) == isAllowed,
                        "\(granted) \(lower) \(upper)"
                    )
                }
            }
        }
    }
}
