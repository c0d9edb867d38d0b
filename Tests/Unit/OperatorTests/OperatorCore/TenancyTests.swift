import FoundationEssentials
import MartletModel
import MartletResources
import Testing

@testable import MartletOperator

@Suite struct TenancyTests {
    private let cluster: JSONValue = ["name": "demo", "namespace": "ops"]

    private func tenant(_ path: String, _ namespaces: JSONValue) throws -> Tenant {
        var tenant: Tenant = try resource(path, ["clusterRef": cluster, "namespaces": namespaces])
        tenant.status.tenant = tenant.key.name
        return tenant
    }

    private func topic(
        _ path: String,
        tenant: JSONValue? = nil,
        created: Double = 0
    ) throws -> Topic {
        var topic: Topic = try resource(
            path,
            ["clusterRef": cluster, "tenant": tenant, "name": "orders", "deletionPolicy": "Delete"]
        )
        topic.metadata.creationTimestamp = Date(timeIntervalSince1970: created)
        return topic
    }

    @Test func aNamespaceManagesOnlyTheTenantsThatListIt() throws {
        let bindings = TenantBindings([
            try tenant("ops/acme", ["a", "both"]), try tenant("ops/beta", ["b", "both"]),
            try tenant("ops/default", ["c"]),
            // A Tenant's clusterRef cannot leave its namespace.
            try tenant("c/acme", ["c"]),
        ])
        func outcome(_ topic: Topic) -> String {
            do throws(Outcome) {
                return try bindings.tenant(of: topic)
            } catch {
                return error.reason.text
            }
        }
        #expect(bindings.namespaces(sharedWith: try topic("a/t")) == ["a", "both"])
        #expect(bindings.namespaces(sharedWith: try topic("ops/t")) == ["ops"])
        #expect(bindings.namespaces(sharedWith: try topic("c/t")) == [])
        #expect(outcome(try topic("a/t")) == "acme")
        #expect(outcome(try topic("both/t", tenant: "beta")) == "beta")
        #expect(outcome(try topic("both/t")) == "TenantAmbiguous")
        #expect(outcome(try topic("ops/t")) == "default")
        var moved = try topic("b/t")
        moved.status.tenant = "acme"
        let denied = try [
            topic("a/t", tenant: "beta"), topic("a/t", tenant: "default"), topic("c/t"),
            topic("c/t", tenant: "default"), topic("ops/t", tenant: "acme"), moved,
        ]
        #expect(Set(denied.map(outcome)) == ["NamespaceNotAllowed"])
    }

    @Test func theAppliedOrElseTheOldestResourceManagesAName() throws {
        let bindings = TenantBindings([
            try tenant("ops/acme", ["a", "b"]), try tenant("ops/beta", ["c"]),
        ])
        var (old, new) = (try topic("b/t", created: 1), try topic("a/t", created: 2))
        let all = [old, new, try topic("c/t"), try topic("unbound/t")]
        #expect(bindings.rivals(of: new, in: "acme", among: all).map(\.key) == [old.key])
        #expect(reason { try old.requirePrecedence(over: [new]) } == nil)
        #expect(reason { try new.requirePrecedence(over: [old]) } == .nameConflict)
        new.status.tenant = "acme"
        #expect(reason { try old.requirePrecedence(over: [new]) } == .nameConflict)
        #expect(!old.deletesData(despite: []) && !new.deletesData(despite: [old]))
        old.metadata.deletionTimestamp = Date(timeIntervalSince1970: 3)
        #expect(new.deletesData(despite: [old]))
    }

    @Test func aUserTouchesOnlySecretsThatAreMeantForIt() throws {
        func secret(_ password: String, _ metadata: JSONValue) throws -> Secret {
            let fields = metadata.fields.merging(["namespace": "a", "name": "s"]) { $1 }
            let data = JSONValue.string(Data(password.utf8).base64EncodedString())
            let object: JSONValue = ["metadata": .fields(fields), "data": ["password": data]]
            return try BoundedDecoder().decode(Secret.self, from: JSONEncoder().encode(object))
        }
        let foreign = try secret("theirs", [:])
        let generated = try UserCredentials(resource("a/bob", ["clusterRef": cluster]))
        let own = try secret("kept", ["annotations": .texts([Marks.user: "bob"])])
        #expect(try generated.password(existing: nil, source: nil) == nil)
        #expect(try generated.password(existing: own, source: nil) == "kept")
        #expect(
            reason { _ = try generated.password(existing: foreign, source: nil) } == .nameConflict
        )

        let given = try UserCredentials(
            resource(
                "a/bob",
                ["clusterRef": cluster, "passwordFrom": ["name": "s", "key": "password"]]
            )
        )
        let label: JSONValue = ["labels": .texts([Marks.password: "true"])]
        #expect(try given.password(existing: own, source: secret("new\r\n", label)) == "new")
        for source in [nil, foreign, try secret("\n", label)] {
            #expect(
                reason { _ = try given.password(existing: own, source: source) } == .secretUnusable
            )
        }
    }

    @Test func namesThatReachBeyondTheResourceAreInvalid() throws {
        let user: User = try resource("a/bob", ["clusterRef": cluster])
        for name in ["*", "beta/bob"] {
            #expect(reason { _ = try user.spec?.resource(named: name, in: "acme") } == .invalidSpec)
        }
        let spec = try tenant("ops/default", []).spec
        #expect(reason { _ = try spec?.resource(named: "default") } == .invalidSpec)
    }

    @Test func aSpecGivesItsFieldsToTheResource() throws {
        func topics(_ fields: JSONValue) throws -> [TopicResource]? {
            var spec: JSONValue = ["clusterRef": ["name": "demo"]]
            spec.fill(from: fields)
            let topic: Topic = try resource("a/t", spec)
            return try topic.decodedSpec.get().resource(named: "t", in: "acme").topics
        }
        let expected = TopicResource(name: "t", partitions: 2, settings: ["a": "1", "b": "true"])
        #expect(try topics(["partitions": 2, "settings": ["a": 1, "b": true]]) == [expected])
        let invalid: [JSONValue] = [["partitions": "x"], ["replicas": 0], ["settings": ["a": [1]]]]
        for fields in invalid { #expect(reason { _ = try topics(fields) } == .invalidSpec) }
    }

    @Test func aBackupFailsAfterItsLastAttempt() {
        var status = BackupSpec.Status()
        let reasons = (1...BackupSpec.Status.attemptsMax).map { attempt in
            status.attempts = attempt
            return status.abandonJob("lost").reason
        }
        #expect(reasons == [.retrying, .retrying, .failed])
    }
}
