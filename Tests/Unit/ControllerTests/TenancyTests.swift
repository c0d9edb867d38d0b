import MartletController
import MartletCryptography
import MartletModel
import Testing

struct TenancyTests {
    /// Three nodes in `eu` and three in `us`, with authentication required.
    private var controller = Controller()

    init() {
        let nodes = (1...6).map { NodeID($0) }
        _ = controller.apply(
            .membersFounded(
                nodes.map { MemberRecord(id: $0, peerURLs: ["http://n\($0.number):1"]) }
            )
        )
        for node in nodes {
            _ = controller.apply(
                .nodeRegistered(
                    NodeRecord(
                        id: node,
                        name: "n\(node.number)",
                        peerAddress: "",
                        clientURLs: [],
                        kafkaAddress: "k:1"
                    )
                )
            )
            _ = controller.apply(.nodeLocated(node, region: node.number <= 3 ? "eu" : "us"))
        }
        _ = controller.apply(
            .tenancyChanged(.authenticationSet(isRequired: true, admins: ["root"]))
        )
    }

    private var image: MetadataImage { controller.image }

    private mutating func error(_ record: ClusterRecord) -> MetadataRefusal? {
        let before = controller
        guard case .refused(let refusal) = controller.apply(record) else { return nil }
        #expect(controller == before)
        return refusal
    }

    private mutating func change(_ change: TenancyChange) -> MetadataRefusal? {
        error(.tenancyChanged(change))
    }

    private mutating func create(
        _ name: String,
        regions: [String] = [],
        quotas: Quotas = Quotas()
    ) -> MetadataRefusal? {
        change(.tenantCreated(name, admins: ["admin"], regions: regions, quotas: quotas))
    }

    private mutating func createTopic(
        _ name: String,
        _ settings: [TopicSetting] = []
    ) -> MetadataRefusal? {
        let id = TopicID(high: 1, low: UInt64(image.lastGroup.number))
        return error(
            .topicCreated(
                TopicCreation(
                    name: name,
                    id: id,
                    partitionCount: 2,
                    replicationFactor: 3,
                    settings: settings
                )
            )
        )
    }

    private mutating func createUser(_ name: String) -> MetadataRefusal? {
        let credential = SCRAMCredential(
            mechanism: .sha256,
            iterations: 4_096,
            salt: "salt",
            saltedPassword: ByteSlice([UInt8](repeating: 1, count: 32))
        )
        return error(.userChanged(UserChange(name: name, credentials: [credential], seed: "seed")))
    }

    @Test mutating func aClusterAdminManagesAnotherTenantsTopicsButNotTheirRecords() throws {
        #expect(create("acme") == nil)
        let (tenancy, topic) = (image.tenancy, ACLResource(.topic, "orders"))
        let acme = try #require(tenancy[name: "acme"]).id
        func permissions(_ user: String) -> Permissions {
            Permissions(of: Identity(user: user).delegate(in: acme), from: "", in: tenancy)
        }
        let root = permissions("root")
        #expect(root.allows(.create, topic) && root.allows(.alterConfigs, topic))
        #expect(!root.allows(.read, topic) && !root.allows(.write, topic))
        #expect(!root.allows(.write, onAny: .topic) && !root.isTenantAdmin && !root.isUnrestricted)
        // The tenant's own admin has this name, which gives a user of `default` nothing.
        #expect(!permissions("admin").allows(.describe, topic))
    }

    @Test mutating func onlyServicesAndAdminsUseSystemKeyspaces() {
        #expect(create("acme") == nil)
        let everything = ACLBinding(.keyspace, "*", principal: "User:ann", operation: .all)
        #expect(change(.aclsCreated(.default, [everything])) == nil)
        func allows(_ identity: Identity, _ operation: ACLOperation, _ name: String) -> Bool {
            image.tenancy.allows(identity, from: "", operation, .keyspace(name))
        }
        let (ann, flags) = (Identity(user: "ann"), SystemKeyspaceName.flags.rawValue)
        #expect(allows(ann, .write, "default") && !allows(ann, .read, flags))
        #expect(allows(ann.service, .write, flags) && !allows(ann.service, .delete, flags))
        #expect(!allows(ann.service, .read, "default"))
        #expect(allows(Identity(user: "root"), .delete, flags))
        #expect(!image.tenancy.isClusterAdmin(Identity(user: "root").service, from: ""))
    }

    @Test mutating func deletingATenantRemovesExactlyWhatItOwns() {
        for name in ["acme", "acme-2"] { #expect(create(name) == nil) }
        for prefix in ["", "acme/", "acme-2/"] {
            #expect(createTopic(prefix + "orders") == nil)
            #expect(createUser(prefix + "ann") == nil)
        }
        guard
            case .tenantDeleted(let groups) = controller.apply(
                .tenancyChanged(.tenantDeleted("acme"))
            )
        else {
            Issue.record("the tenant was not deleted")
            return
        }
        #expect(groups.count == 3)
        #expect(image.topics.map(\.name) == ["acme-2/orders", "orders"])
        #expect(image.keyspaces.map(\.name) == ["acme-2/default"])
        #expect(image.users.users.map(\.name) == ["acme-2/ann", "ann"])
        #expect(image.identity(ofLogin: "acme/ann") == nil)
        #expect(createTopic("acme/orders") == .topicNameMalformed("acme/orders"))
        #expect(createUser("acme/ann") == .tenancy(.tenantNotFound("acme")))
    }

    @Test mutating func aUserThatPredatesTenantsKeepsItsName() {
        #expect(createUser("team/ann") == nil)
        #expect(create("team") == .tenancy(.userHasPrefix(user: "team/ann")))
        #expect(create("acme") == nil)
        #expect(image.identity(ofLogin: "team/ann") == Identity(user: "team/ann"))
        #expect(createUser("team/ann") == nil)
    }

    @Test mutating func authenticationCannotBeLiftedOrLeftWithoutAnAdmin() {
        #expect(create("acme") == nil)
        #expect(
            change(.authenticationSet(isRequired: false, admins: [])) == .tenancy(.tenantsExist)
        )
        #expect(change(.tenantUpdated("default", admins: [], regions: nil)) == .tenancy(.noAdmin))
        #expect(createUser("root") == nil)
        #expect(error(.userDropped("root")) == .tenancy(.noAdmin))
        #expect(change(.tenantSuspended("default", true)) == .tenancy(.defaultTenant))
        #expect(error(.keyspaceDropped("acme/default")) == .tenancy(.defaultKeyspaceStays))
        #expect(change(.tenantDeleted("acme")) == nil)
        #expect(change(.authenticationSet(isRequired: false, admins: [])) == nil)
        #expect(create("acme") == .tenancy(.authenticationNotRequired))
    }

    @Test mutating func aTenantsDataStaysInItsRegions() throws {
        #expect(create("acme", regions: ["mars"]) != nil)
        #expect(create("acme", regions: ["eu"]) == nil)
        #expect(createTopic("acme/orders") == nil)
        let groups =
            try #require(image.topic(named: "acme/orders")).partitions + [
                #require(image.keyspace(named: "acme/default")?.placed)
            ]
        #expect(groups.flatMap(\.replicas).allSatisfy { image.region(of: $0) == "eu" })
        let (name, outside) = (
            PlacementPolicy.regionsSetting,
            MetadataRefusal.tenancy(.regionNotAllowed("us", allowed: ["eu"]))
        )
        #expect(createTopic("acme/more", [TopicSetting(name: name, value: "us")]) == outside)
        #expect(
            error(.keyspacePolicySet("acme/default", PlacementPolicy(regions: ["eu", "us"])))
                == outside
        )
        #expect(error(.topicConfigured(topic: "acme/orders", settings: [], removed: [name])) == nil)
        #expect(image.topic(named: "acme/orders")?.policy.regions == ["eu"])
        #expect(change(.tenantUpdated("acme", admins: nil, regions: ["us"])) == nil)
        #expect(image.topic(named: "acme/orders")?.policy.regions == ["us"])
        #expect(image.keyspace(named: "acme/default")?.policy.regions == ["us"])
    }

    @Test mutating func countQuotasApplyInLogOrder() {
        #expect(create("acme", quotas: Quotas([.partitions: 3, .keyspaces: 2])) == nil)
        #expect(createTopic("acme/a") == nil)
        #expect(createTopic("acme/b") == .tenancy(.quotaExceeded(.partitions, limit: 3)))
        #expect(error(.partitionsAdded(topic: "acme/a", count: 4)) != nil)
        #expect(error(.partitionsAdded(topic: "acme/a", count: 3)) == nil)
        #expect(error(.keyspaceCreated("acme/a")) == nil)
        #expect(error(.keyspaceCreated("acme/b")) == .tenancy(.quotaExceeded(.keyspaces, limit: 2)))
    }

    @Test mutating func aclsFollowKafkasRules() {
        let acls = [
            ACLBinding(.topic, "ord", pattern: .prefixed, principal: "User:ann", operation: .write),
            ACLBinding(
                .topic,
                "orders-eu",
                principal: "User:*",
                operation: .write,
                isAllowed: false
            ),
            ACLBinding(.group, "*", principal: "User:ann", host: "10.0.0.1", operation: .all),
        ]
        #expect(change(.aclsCreated(.default, acls)) == nil)
        let ann = Permissions(of: Identity(user: "ann"), from: "10.0.0.1", in: image.tenancy)
        #expect(ann.allows(.write, .topic("orders")) && ann.allows(.describe, .topic("orders")))
        #expect(!ann.allows(.read, .topic("orders")) && !ann.allows(.write, .topic("or")))
        #expect(
            !ann.allows(.write, .topic("orders-eu")) && ann.allows(.describe, .topic("orders-eu"))
        )
        #expect(ann.allows(.write, onAny: .topic) && !ann.allows(.read, onAny: .topic))
        #expect(ann.allows(.delete, .group("any")) && !ann.isClusterAdmin)
        #expect(
            !image.tenancy.allows(Identity(user: "ann"), from: "10.0.0.2", .delete, .group("any"))
        )
        let root = Permissions(of: Identity(user: "root"), from: "", in: image.tenancy)
        #expect(root.allows(.write, .topic("orders")) && !root.allows(.write, .topic("orders-eu")))
        let matching = ACLFilter(type: .topic, pattern: .match, name: "orders-eu")
        #expect(
            controller.apply(.tenancyChanged(.aclsDeleted(.default, [matching])))
                == .aclsDeleted([Array(acls[..<2])])
        )
        #expect(
            change(
                .aclsCreated(
                    .default,
                    [ACLBinding(.topic, "a", principal: "ann", operation: .read)]
                )
            ) != nil
        )
    }

    private func isEnded(_ login: String, issuedAt: Int64) throws -> Bool {
        var identity = try #require(image.identity(ofLogin: login))
        identity.proof = LoginProof(issuedAt: issuedAt)
        return image.isEndedByDeletion(identity)
    }

    @Test mutating func deletingAUserRemovesItsGrantsAndEndsItsCredentials() throws {
        let grant = ACLBinding(.topic, "a", principal: "User:bob", operation: .all)
        let denial = ACLBinding(
            .topic,
            "b",
            principal: "User:bob",
            operation: .all,
            isAllowed: false
        )
        let staff = UserGroup("staff", members: ["ann", "bob"])
        #expect(change(.aclsCreated(.default, [grant, denial])) == nil)
        #expect(change(.accessChanged(.default, .groupSet(staff))) == nil)
        #expect(change(.authenticationSet(isRequired: true, admins: ["bob"])) == nil)
        #expect(error(.ownerDeleted(.user("bob"), at: 100)) == nil)
        let tenant = image.tenancy.defaultTenant
        #expect(tenant.acls == [denial] && tenant.admins == ["root"])
        #expect(tenant.access.groups == [UserGroup("staff", members: ["ann"])])
        #expect(try isEnded("bob", issuedAt: 101) && !isEnded("ann", issuedAt: 0))
        #expect(error(.ownerDeleted(.user("bob"), at: 200)) == .userNotFound("bob"))
        #expect(error(.ownerDeleted(.user("root"), at: 200)) == .tenancy(.noAdmin))

        #expect(change(.aclsCreated(.default, [grant])) == nil)
        #expect(try isEnded("bob", issuedAt: 100) && !isEnded("bob", issuedAt: 101))
        #expect(error(.ownerDeleted(.user("bob"), at: 200)) == nil)
        #expect(change(.aclsCreated(.default, [grant])) == nil)
        #expect(try isEnded("bob", issuedAt: 101) && !isEnded("bob", issuedAt: 201))
    }

    @Test mutating func aNewTenantRejectsTheCredentialsOfADeletedOne() throws {
        let creation = TenancyChange.tenantCreated(
            "acme",
            admins: [],
            regions: [],
            quotas: Quotas()
        )
        #expect(change(creation) == nil)
        #expect(try !isEnded("acme/ann", issuedAt: 0))
        #expect(error(.ownerDeleted(.tenant("acme"), at: 100)) == nil)
        #expect(change(creation) == nil)
        #expect(try isEnded("acme/ann", issuedAt: 100) && !isEnded("acme/ann", issuedAt: 101))
    }

    @Test mutating func deletingAUserOpensNothingInAClusterWithoutLogins() {
        let grant = ACLBinding(.topic, "a", principal: "User:bob", operation: .read)
        #expect(change(.authenticationSet(isRequired: false, admins: [])) == nil)
        #expect(change(.aclsCreated(.default, [grant])) == nil)
        #expect(error(.ownerDeleted(.user("bob"), at: 100)) == nil)
        for user in [nil, "bob"] {
            #expect(!image.tenancy.allows(Identity(user: user), from: "", .read, .topic("a")))
        }
    }

    @Test mutating func aDenyRuleCannotKeepAnAdminFromRemovingIt() {
        let rule = ACLBinding(.cluster, "*", principal: "User:*", operation: .all, isAllowed: false)
        #expect(rule.enforcementProblem(in: image.tenancy.defaultTenant, isSecured: true) != nil)
        #expect(change(.aclsCreated(.default, [rule])) == nil)
        #expect(image.tenancy.isClusterAdmin(Identity(user: "root"), from: ""))
    }

    @Test(
        arguments: [
            "", "billing", "acme/billing", "\u{1f}1\u{1f}billing", "\u{1f}\u{1f}x", "\u{1f}0\u{1f}",
        ] as [ByteSlice]
    )
    func groupIDsBelongToOneTenant(id: ByteSlice) {
        let tenants = [0, 1, 11].map { TenantID($0) }
        for owner in tenants {
            #expect(
                tenants.map { $0.localID(of: owner.qualify(id: id)) }
                    == tenants.map { $0 == owner ? id : nil }
            )
        }
        #expect(TenantID.default.qualify(id: "acme/billing") == "acme/billing")
    }
}
