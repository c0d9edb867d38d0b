import MartletController
import MartletEtcdWire
import MartletModel
import Testing

@testable import MartletEtcdFront

@Suite struct KeyScopeTests {
    private func allow(_ prefix: String, in site: SecuredNode) {
        let rule = ACLBinding(
            .keyspace,
            ByteSlice("orders:\(prefix)"),
            pattern: .prefixed,
            principal: "User:bob",
            operation: .read
        )
        site.change(.aclsCreated(site.acme, [rule]))
    }

    /// The reader keeps the prefix `a`, so its method stays allowed.
    @Test(arguments: [("orders:b", false), ("orders", false), ("orders:a", true)])
    func aStreamEndsWithTheRuleThatAllowedItsKeys(revoked: String, continues: Bool) throws {
        let site = try SecuredNode()
        allow("a", in: site)
        revoked == "orders" ? site.allow("bob", .read) : allow("b", in: site)
        let admin = try site.client("acme/admin")
        let value = ByteSlice([UInt8](repeating: 1, count: 500_000))
        for index in 0..<20 {
            let put = PutRequest(key: ByteSlice("b\(index)"), value: value)
            let _: PutResponse = try admin.call(.put, put, fields: SecuredNode.orders)
        }
        let bob = try site.client("acme/bob")
        let stream = bob.open(.rangeStream, fields: SecuredNode.orders)
        bob.http.finishRequest(stream, RangeRequest(key: "b", rangeEnd: "c").encoded)
        bob.becomeUnwritable()
        try bob.send(bob.http.takeOutput())
        site.node.turn()
        site.change(.aclsDeleted(site.acme, [ACLFilter(name: ByteSlice(revoked))]))
        try bob.becomeWritable()
        try bob.exchange()
        #expect(bob.reply(stream).status == (continues ? .ok : .unavailable))
    }
}
