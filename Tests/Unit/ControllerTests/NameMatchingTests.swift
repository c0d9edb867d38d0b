import MartletController
import MartletCryptography
import MartletModel
import Testing

struct NameMatchingTests {
    private let kelvin = "\u{212a}im"
    private let acme = TenantRecord(id: TenantID(1), name: "acme")

    private func rule(_ principal: String, host: String = "*", allows: Bool = true) -> ACLBinding {
        ACLBinding(
            .topic,
            "t",
            principal: principal,
            host: host,
            operation: .read,
            isAllowed: allows
        )
    }

    private func mayRead(_ user: String, from host: String = "", _ acls: [ACLBinding]) -> Bool {
        var tenant = acme
        (tenant.acls, tenant.admins) = (acls, ["Kim"])
        return Tenancy(requiresAuthentication: true, tenants: [tenant], lastID: acme.id, version: 1)
            .allows(Identity(tenant: acme.id, user: user), from: host, .read, .topic("t"))
    }

    @Test func principalsMatchByTheirMeaning() {
        let cases: [(principal: String, user: String, allows: Bool, denies: Bool)] = [
            ("Kim", kelvin, false, true), ("\u{e9}", "e\u{301}", false, true),
            ("CN=bob/O=x", "bob", false, true), ("/O=x/CN=acme/bob/CN=a", "bob", false, true),
            (#"CN="bob/O=x""#, "bob", false, false), ("CN=acme/YQ==", "YQ==", false, true),
            ("\u{301}a", "\u{301}a", true, true), ("acme/\u{301}a", "\u{301}a", false, true),
            ("CN=bob", "bob", false, true), ("cn = acme/bob ", "bob", false, true),
            ("CN=Bob", "bob", false, false), ("CN=other/bob", "bob", false, false),
            ("O=x, CN=bob+UID=1", "bob", false, true), ("CN=a,CN=bob", "bob", false, true),
            (#"CN=a\,\c3\a9\ "#, "a,\u{e9} ", false, true), (#"CN="a, b""#, "a, b", false, true),
            (#"O=x\,CN=bob"#, "bob", false, false), ("CN=*", "bob", false, false),
            ("CN=a,O=b", "CN=a,O=b", true, true), (#"CN=\ff"#, "\u{fffd}", false, false),
        ]
        for (name, user, allows, denies) in cases {
            let isAllowed = mayRead(user, [rule("User:" + name)])
            let isDenied = !mayRead(user, [rule("User:*"), rule("User:" + name, allows: false)])
            #expect([isAllowed, isDenied] == [allows, denies], "\(name)")
        }
        #expect(Set(["Kim", kelvin].map { Identity(user: $0) }).count == 2)
    }

    @Test func hostsMatchByAddress() {
        let addresses = [
            ["::1", "0:0:0:0:0:0:0:1", "0::0001"], ["fd00::", "FD00:0::0"], ["::10.0.0.1"],
            ["10.0.0.1", "::ffff:10.0.0.1", "0:0:0:0:0:FFFF:a00:1"],
        ]
        for spellings in addresses {
            for host in spellings {
                let acls = [rule("User:a", host: host)]
                #expect(addresses.joined().filter { mayRead("a", from: $0, acls) } == spellings)
            }
        }
        #expect(!mayRead("a", [rule("User:a", host: "cafe")]))
    }

    @Test func rulesThatCannotMatchAreRejectedButStoredOnesApplyAndCanBeDeleted() {
        func on(
            _ type: ACLResourceType,
            _ name: ByteSlice,
            _ pattern: ACLBinding.Pattern
        ) -> ACLBinding {
            ACLBinding(
                type,
                name,
                pattern: pattern,
                principal: "User:a",
                operation: .delete,
                isAllowed: false
            )
        }
        let hosts = [
            "cafe", "1.2.3", "1.2.3.256", "01.2.3.4", "1..2.3.4", "1.2.3.4:80", "0.0.0.0", "::",
            ":::1", "1::2::3", "1:2:3:4:5:6:7", "1:2:3:4::5:6:7:8", "1.2.3.4::", "::00001", "::1:",
        ]
        let users = ["a\n", "CN=", "CN=a,O=b", "O=b", "/CN=a", "CN=#0c0161", "CN=\"a", "CN=a\\"]
        var invalid = [
            rule("Role:a"), rule("Group:*"), rule("user:a"), on(.topic, "a*", .literal),
            on(.topic, "*", .prefixed),
            on(.keyspace, "a-", .literal), on(.group, ByteSlice([0xff]), .literal),
            on(.cacheKey, "a", .literal),
        ]
        invalid += hosts.map { rule("User:a", host: $0) }
        invalid += users.map { rule("User:" + $0) }
        let valid = [
            rule("User:YQ=="), rule("User:CN=a", allows: false),
            rule("User:CN=a,O=b", allows: false),
            on(.keyspace, "a-", .prefixed), on(.topic, ".", .prefixed), on(.group, "a*", .literal),
        ]
        var controller = Controller()
        let accepted = (invalid + valid).filter {
            $0.problem(in: acme, of: controller.image, acceptsTokens: false) == nil
        }
        #expect(accepted == valid)
        _ = controller.apply(.tenancyChanged(.aclsCreated(.default, invalid)))
        #expect(Set(controller.image.tenancy.defaultTenant.acls) == Set(invalid))
        let filters = invalid.map { ACLFilter(principal: $0.principal, host: $0.host) }
        _ = controller.apply(.tenancyChanged(.aclsDeleted(.default, filters)))
        #expect(controller.image.tenancy.defaultTenant.acls.isEmpty)
    }

    @Test func changesOfLookalikesAreNotProposedButOldLogEntriesStillApply() {
        let key = ByteSlice([UInt8](repeating: 1, count: 32))
        let credential = SCRAMCredential(
            mechanism: .sha256,
            iterations: 4_096,
            salt: "salt",
            saltedPassword: key
        )
        func records(_ name: String, _ quota: QuotaKind) -> [ClusterRecord] {
            [
                .userChanged(UserChange(name: name, credentials: [credential], seed: "seed")),
                .tenancyChanged(.authenticationSet(isRequired: false, admins: [name])),
                .tenancyChanged(.quotasSet(.default, user: name, Quotas([quota: 1]), removed: [])),
                .tenancyChanged(.aclsCreated(.default, [rule("User:" + name)])),
                .tenancyChanged(.aclsDeleted(.default, [ACLFilter(principal: "User:" + name)])),
                .userDropped(name),
            ]
        }
        let (own, other) = (records("Kim", .watches), records(kelvin, .connections))
        var controller = Controller()
        for record in own[..<4] { _ = controller.apply(record) }
        let refused = [own, other].map { $0.compactMap(controller.image.lookalikeRefusal).count }
        #expect(refused == [0, 6])

        for record in other[..<4] { _ = controller.apply(record) }
        let (tenant, users) = (controller.image.tenancy.defaultTenant, controller.image.users)
        let stored = [
            users.users.map(\.name), tenant.admins, tenant.userQuotas.map(\.user),
            tenant.acls.map { ACLPrincipal.userName(in: $0.principal) },
        ]
        #expect(stored.allSatisfy { $0.map(ExactName.init) == [ExactName(kelvin)] })
        #expect(["Kim", kelvin].map { tenant.quotas(ofUser: $0).kinds.count } == [0, 2])
        #expect(users["Kim"] == nil)
        for record in own[4...] { _ = controller.apply(record) }
        let image = controller.image
        #expect(image.users.users.isEmpty && image.tenancy.defaultTenant.acls.isEmpty)
    }
}
