import MartletController
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletStreams
import Testing

@testable import MartletKafkaFront

/// Dead letters are written with the current permissions of the user that named their topic.
@Suite struct DeadLetterAuthorTests {
    private static let naming = ["errors.deadletterqueue.topic.name": "dead"]
    private static let grants = [
        rule("User:ann", .all, .group, "workers", isAllowed: true),
        rule("User:ann", .all, .topic, "dead", isAllowed: true),
    ]

    private let broker = Broker(tenants: ["acme"])
    private let acme: TenantID

    init() throws {
        acme = try broker.tenant("acme")
        for topic: ByteSlice in ["jobs", "dead"] { try broker.create(topic, as: "acme/admin") }
        broker.change(.aclsCreated(acme, Self.grants))
        broker.change(.accessChanged(acme, .groupSet(UserGroup("staff", members: ["ann"]))))
        let author = broker.client("acme/ann", from: "192.0.2.7")
        try #require(try author.configure(Self.naming) == .none)
    }

    private static func rule(
        _ principal: String,
        _ operation: ACLOperation,
        _ type: ACLResourceType = .topic,
        _ name: ByteSlice = "dead",
        host: String = "*",
        isAllowed: Bool = false
    ) -> ACLBinding {
        ACLBinding(
            type,
            name,
            pattern: .literal,
            principal: principal,
            host: host,
            operation: operation,
            isAllowed: isAllowed
        )
    }

    /// Rejects a job, and checks that it arrives at once, or else after an admin has named the topic.
    private func expectLetter(waits: Bool) throws {
        let admin = broker.client("acme/admin")
        func letters() throws -> [String] {
            for _ in 0..<10 {
                broker.pass(milliseconds: 100)
                admin.runWorkers()
            }
            return try admin.committedValues(of: "dead")
        }
        let member = try ShareClient(broker, client: admin)
        try #require(try admin.write("job", to: "jobs") == .none)
        try #require(try member.fetch() == ["0-0#1"])
        try member.acknowledge(0...0, .reject)
        #expect(try letters() == (waits ? [] : ["job"]))
        #expect(try admin.progress() == (waits ? [0, 1] : [1, 0]))
        try #require(try admin.configure(Self.naming) == .none)
        #expect(try letters() == ["job"])
    }

    @Test(arguments: [
        (rule("User:ann", .write), true), (rule("User:acme/ann", .all, .topic, "*"), true),
        (rule("Group:staff", .write), true), (rule("User:*", .write, host: "192.0.2.7"), true),
        (rule("User:ann", .read, .topic, "jobs"), true), (rule("User:bob", .write), false),
        (rule("User:ann", .write, host: "192.0.2.8"), false),
    ])
    func aLaterDenyRuleHolds(rule: ACLBinding, applies: Bool) throws {
        broker.change(.aclsCreated(acme, [rule]))
        try expectLetter(waits: applies)
    }

    @Test func aRemovedGrantEndsThem() throws {
        broker.change(.aclsDeleted(acme, [ACLFilter(type: .topic)]))
        try expectLetter(waits: true)
    }

    @Test func aNewUserDoesNotTakeOverFromADeletedOne() throws {
        broker.shard.propose(.ownerDeleted(.user("acme/ann"), at: 1))
        broker.change(.aclsCreated(acme, Self.grants))
        try expectLetter(waits: true)
    }

    @Test(arguments: [true, false]) func anyDenyRuleBindsAnUnknownAuthor(hasRule: Bool) throws {
        let config = GroupConfig(group: acme.qualify(id: "workers"), settings: [])
        broker.shard.propose(.groupConfigured(config, removed: [DeadLetterAuthor.settingName]))
        broker.change(.aclsCreated(acme, [Self.rule("User:bob", hasRule ? .write : .read)]))
        try expectLetter(waits: hasRule)
    }

    @Test func noClientSetsTheAuthor() throws {
        let forged = [DeadLetterAuthor.settingName: "dead\nadmin\n\n-1"]
        #expect(try broker.client("acme/ann").configure(forged) == .invalidConfig)
    }
}
