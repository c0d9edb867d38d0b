import MartletController
import MartletEtcdWire
import MartletGroups
import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletEtcdFront

/// The Tenants service's validation, lockout guards and audit events.
@Suite struct TenantsServiceTests {
    private static func acl(_ user: String, topic: String = "orders") -> TenantACL {
        TenantACL(
            resourceType: "topic",
            resourceName: topic,
            user: user,
            host: "*",
            operation: "read"
        )
    }

    private static func openNode() -> Node {
        let node = Node()
        node.found()
        for name in ["root", "bob"] {
            node.shard.propose(.userChanged(UserChange(name: name, password: "secret")))
        }
        node.pass(milliseconds: 3_000)
        return node
    }

    @Test func securingNeedsProofOfAnAdminsLogin() throws {
        let node = Self.openNode()
        func secure(_ user: String, _ password: String = "secret") throws -> GRPCStatusCode? {
            let request = SetSecurityRequest(
                requiresAuthentication: true,
                admins: ["root", "absent"],
                user: user,
                password: password
            )
            return try TestClient(node).call(.setSecurity, request).status
        }
        for user in ["", "bob", "absent"] { #expect(try secure(user) == .failedPrecondition) }
        #expect(try secure("root", "wrong") == .invalidArgument)
        #expect(node.shard.metadata?.tenancy.requiresAuthentication == false)
        #expect(try secure("root") == .ok)
        #expect(node.shard.metadata?.tenancy.requiresAuthentication == true)
    }

    @Test(arguments: [1, 3]) func aCertificateProvesAnAdminsLogin(shardCount: Int) throws {
        let node = Node(shardCount: shardCount)
        node.found()
        node.pass(milliseconds: 3_000)
        let request = SetSecurityRequest(requiresAuthentication: true, admins: ["ops"])
        let stranger = try TestClient(node, certificate: "bob").call(.setSecurity, request)
        #expect(stranger.status == .failedPrecondition)
        #expect(try TestClient(node, certificate: "ops").call(.setSecurity, request).status == .ok)
    }

    @Test func aDryRunNamesTheUsersWithoutACLs() throws {
        let node = Self.openNode()
        let request = SetSecurityRequest(
            requiresAuthentication: true,
            admins: ["root"],
            isDryRun: true
        )
        let client = try TestClient(node, certificate: "root")
        let before: DescribeSecurityResponse = try client.call(.setSecurity, request)
        #expect(before.usersWithoutAcls == ["bob"])
        #expect(try client.call(.addACLs, AddACLsRequest(acls: [Self.acl("bob")])).status == .ok)
        let after: DescribeSecurityResponse = try client.call(.setSecurity, request)
        #expect(after.usersWithoutAcls == [])
        #expect(node.shard.metadata?.tenancy.requiresAuthentication == false)
    }

    @Test func authenticationStaysRequiredWhileADenyRuleNeedsIt() throws {
        let secured = try SecuredNode()
        for name in ["acme", "globex"] { secured.propose(.ownerDeleted(.tenant(name), at: 0)) }
        let admin = try secured.client("admin")
        var acl = Self.acl("bob")
        (acl.resourceType, acl.isDeny) = ("keyspace", true)
        #expect(try admin.call(.addACLs, AddACLsRequest(acls: [acl])).status == .ok)
        let lifted = try admin.call(.setSecurity, SetSecurityRequest())
        #expect(lifted.ending?.message.contains("deny rule") == true)
    }

    @Test func aClusterAdminCannotRemoveItsOwnRights() throws {
        let secured = try SecuredNode()
        let (admin, deputy) = (try secured.client("admin"), try secured.client("deputy"))
        let update = UpdateTenantRequest(name: "default", admins: ["other"], setAdmins: true)
        #expect(try admin.call(.updateTenant, update).ending == ErrorMapping.status(of: .lockout))
        var acl = TenantACL(resourceType: "cluster", user: "deputy", host: "*", operation: "alter")
        #expect(try admin.call(.addACLs, AddACLsRequest(acls: [acl])).status == .ok)
        let removal = try deputy.call(.removeACLs, RemoveACLsRequest(acls: [acl]))
        #expect(removal.ending == ErrorMapping.status(of: .lockout))
        acl.isDeny = true
        #expect(
            try deputy.call(.addACLs, AddACLsRequest(acls: [acl])).ending
                == ErrorMapping.status(of: .lockout)
        )
        #expect(try deputy.call(.updateTenant, update).status == .ok)
    }

    @Test(arguments: ["globex", "missing", "default", "Not a name"])
    func aTenantsAdminCannotTellWhichTenantsExist(name: String) throws {
        let client = try SecuredNode().client("acme/admin")
        let requests: [(EtcdMethod, any WireMessage)] = [
            (.describeTenant, DescribeTenantRequest(name: name)),
            (.listACLs, ListACLsRequest(tenant: name)), (.addACLs, AddACLsRequest(tenant: name)),
            (.removeACLs, RemoveACLsRequest(tenant: name)),
            (.setQuotas, SetQuotasRequest(tenant: name, user: "bob")),
            (.createTenant, CreateTenantRequest(name: name)),
        ]
        for (method, request) in requests {
            #expect(try client.call(method, request).ending == ErrorMapping.permissionDenied)
        }
        let prefixed = AddACLsRequest(acls: [Self.acl("\(name)/bob")])
        #expect(try client.call(.addACLs, prefixed).status == .ok)
        let list: ListTenantsResponse = try client.call(.listTenants, ListTenantsRequest())
        #expect(list.tenants.map(\.name) == ["acme"])
    }

    @Test func invalidRequestsChangeNothing() throws {
        let secured = try SecuredNode()
        let before = secured.node.shard.metadata?.tenancy
        let many = (0...ControllerLimits.aclsPerChangeMax).map { "u\($0)" }
        func quota(_ name: String, _ value: UInt64, user: String = "") -> SetQuotasRequest {
            SetQuotasRequest(user: user, limits: [QuotaLimit(name: name, value: value)])
        }
        let requests: [(EtcdMethod, any WireMessage)] = [
            (.createTenant, CreateTenantRequest(name: String(repeating: "A", count: 50_000))),
            (.createTenant, CreateTenantRequest(name: "acme")),
            (.createTenant, CreateTenantRequest(name: "new", admins: many)),
            (.createTenant, CreateTenantRequest(name: "new", admins: ["*"])),
            (.createTenant, CreateTenantRequest(name: "new", regions: many)),
            (.deleteTenant, DeleteTenantRequest()), (.suspendTenant, SuspendTenantRequest()),
            (.setSecurity, SetSecurityRequest()),
            (.addACLs, AddACLsRequest(acls: many.map { Self.acl($0) })),
            (.addACLs, AddACLsRequest(acls: [Self.acl("bob"), TenantACL(user: "bob")])),
            (.addACLs, AddACLsRequest(acls: [Self.acl("acme/bob")])),
            (.addACLs, AddACLsRequest(acls: [Self.acl("bob", topic: "acme/orders")])),
            (.setQuotas, quota("watches", 0)), (.setQuotas, quota("watches", .max)),
            (.setQuotas, quota("speed", 1)), (.setQuotas, quota("storage", 1, user: "bob")),
        ]
        for (index, (method, request)) in requests.enumerated() {
            let message = try secured.client("admin").call(method, request).message
            #expect(message.hasPrefix("martlet: ") || message.hasPrefix("etcdserver: "), "\(index)")
            #expect(message.count < 300, "\(index)")
        }
        #expect(secured.node.shard.metadata?.tenancy == before)
    }

    @Test func aRemovalMatchesExactly() throws {
        let client = try SecuredNode().client("acme/admin")
        let acls = [Self.acl("*", topic: "*"), Self.acl("bob")]
        #expect(try client.call(.addACLs, AddACLsRequest(acls: acls)).status == .ok)
        let removed: ACLsResponse = try client.call(.removeACLs, RemoveACLsRequest(acls: [acls[0]]))
        let left: ACLsResponse = try client.call(.listACLs, ListACLsRequest())
        #expect(removed.acls == [acls[0]])
        #expect(left.acls == [acls[1]])
    }

    @Test func changesAndDenialsAreAudited() throws {
        let secured = try SecuredNode()
        let client = try secured.client("acme/admin")
        _ = secured.takeAudit()
        _ = try client.call(.addACLs, AddACLsRequest(acls: [Self.acl("bob")]))
        _ = try client.call(.listACLs, ListACLsRequest())
        _ = try client.call(.setQuotas, SetQuotasRequest(removed: ["storage"]))
        #expect(
            secured.takeAudit() == [
                "admin AddACLs tenant acme: allow bob read on topic orders from *: succeeded",
                "admin SetQuotas cluster: denied",
            ]
        )
        _ = try client.call(.addACLs, AddACLsRequest(acls: (1...200).map { Self.acl("u\($0)") }))
        #expect(secured.takeAudit().contains { $0.contains("allow u200 read") })
    }
}
