import ArgumentParser
import HTTPTypes
import MartletModel
import MartletNodeRuntime
import MartletNodeSettings
import MartletOperations
import NIOHTTP1
import Testing

@testable import MartletAdminAPI
@testable import MartletAdminClient
@testable import MartletCLISupport
@testable import MartletCacheFront
@testable import MartletClusterCommands
@testable import MartletOperator
@testable import MartletResources
@testable import MartletTerraformProvider

/// A keyspace to which `idle-ms` has been added: one property, and one row in the descriptor.
private struct ExtendedKeyspace: DeclaredResource, ServedResource, Equatable {
    static let collection = KeyspaceResource.collection
    static let fields =
        KeyspaceResource.fields + [
            ResourceField(
                "idle_ms",
                .integer(10...99),
                .optional,
                "How long.",
                flag: .init(isClearable: true)
            )
        ]

    var name: String
    var replicas: Int64?
    var regions: [String]?
    var leaderRegion: String?
    var idleMs: Int?

    func validate() throws(ManifestError) {
        if let rangeProblem { throw ManifestError(rangeProblem) }
    }

    func create(with client: NodeClient, as caller: Caller) async throws {
        try await client.perform(CreateKeyspace(name, policy: nil))
    }

    static func deletion(of name: String) -> DropKeyspaceRequest {
        KeyspaceResource.deletion(of: name)
    }

    static func plan(deleting name: String, as caller: Caller) async throws -> LossPlan {
        try await KeyspaceResource.plan(deleting: name, as: caller)
    }
}

private final class Recorder: OperationExecutor {
    private(set) var effects: [String] = []

    func note(_ effect: Any) { effects.append("\(effect)") }

    func execute<Operation: AdminOperation>(_ operation: Operation) { note(operation) }
}

extension ResourceField {
    /// A valid value that is not the default.
    fileprivate var sample: JSONValue {
        switch kind {
        case .string: "b"
        case .choice(let words): .string(words[0])
        case .bool: true
        case .integer(let range, _): .integer(range.upperBound)
        case .stringList, .stringSet: ["b"]
        case .stringMap: ["b": "c"]
        }
    }
}

@Suite struct DescriptorTests {
    private let keyspace = ExtendedKeyspace(name: "a", idleMs: 20)
    private let schema: JSONValue = [
        "type": "integer", "minimum": 10, "maximum": 99, "description": "How long.",
    ]

    private func read(_ text: String) throws -> [ExtendedKeyspace] {
        try YAMLField.document(text, file: "a.yaml").resources()
    }

    @Test func anAddedFieldIsReadValidatedPlannedAndExported() throws {
        #expect(try read("[{name: a, idle-ms: 20}]") == [keyspace])
        let error = #expect(throws: CLIError.self) { try read("[{name: a, idle-ms: 9}]") }
        #expect(error?.cause == "expected a whole number from 10 to 99")
        #expect(throws: ManifestError("idle_ms must be from 10 to 99")) {
            try ExtendedKeyspace(name: "a", idleMs: 100).validate()
        }
        #expect(
            keyspace.changes(since: ExtendedKeyspace(name: "a", idleMs: 10)) == [
                Change.Field(name: "idle-ms", from: "10", to: "20")
            ]
        )
        #expect(keyspace.changes(since: keyspace) == [])
        #expect(keyspace.exported.yaml == "name: a\nidle-ms: 20")
    }

    /// The routes that the admin API derives for the resource.
    private var routes: [String: [RouteTable.Method: RouteTable.Route]] {
        let node = LocalNode { _ in preconditionFailure("no request is served") }
        var table = RouteTable(
            Authenticator(node: node, allowsAnonymous: true, audit: AuditQueue(), tokens: nil)
        )
        table.addChanges(of: ExtendedKeyspace.self)
        return table.routes
    }

    @Test func anAddedFieldGoesFromTheClientToTheAPI() throws {
        let request = try AdminRequest(creating: keyspace, in: nil)
        let body = try #require(request.body)
        #expect(try JSONValue(parsing: body)["idle_ms"] == 20)
        let type = try #require(routes[request.target]?[.post]?.requestType as? any Codable.Type)
        #expect(try JSON.decode(type, from: body) as? ExtendedKeyspace == keyspace)
        #expect(routes["keyspaces/{name}"]?[.delete]?.query == Consent.parameters)
    }

    /// The console builds its forms from this document, and test_console.py gives it the same property.
    @Test func anAddedFieldIsInTheOpenAPIDocument() throws {
        let operation = try OpenAPIDocument(routes).value()["paths"]?["/keyspaces"]?["post"]
        let object = operation?["requestBody"]?["content"]?["application/json"]?["schema"]
        #expect(object?["properties"]?["idle_ms"]?.fields == schema.fields)
        #expect(object?["required"] == ["name"])
    }

    @Test func anAddedFieldIsAnOption() throws {
        typealias Options = ResourceOptions<ExtendedKeyspace>
        #expect(try Options.parse(["--idle-ms", "20"]).resource(["name": "a"]) == keyspace)
        #expect(Options.helpMessage().contains("--idle-ms <idle-ms>     How long."))
    }

    @Test func aNumberThatItsPropertyCannotHoldIsAUsageError() throws {
        let options = try ResourceOptions<TopicResource>.parse(["-r", "70000"])
        let error = #expect(throws: ValidationError.self) { try options.resource(["name": "a"]) }
        #expect(error?.message == "Invalid option: replicas must be from 1 to 32767.")
    }

    @Test(arguments: [["--replicas", "4"], ["--regions", "a,"], ["--leader-region", ""]])
    func anOptionRejectsWhatItsFieldDoesNotAllow(arguments: [String]) {
        typealias Options = ResourceOptions<KeyspaceResource>
        let error = #expect(throws: (any Error).self) { try Options.parse(arguments) }
        #expect(
            error.map { Options.message(for: $0) }?.hasPrefix("Invalid \(arguments[0])") == true
        )
    }

    @Test func aFieldIsClearedUnlessItIsAlsoGiven() throws {
        typealias Options = ResourceOptions<KeyspaceResource>
        let cleared = ["replicas", "leader-region"].compactMap(Options.Clearable.init)
        #expect(
            try Options.parse([]).resource(["name": "a"], clearing: cleared)
                == KeyspaceResource(name: "a", replicas: 0, leaderRegion: "")
        )
        #expect(throws: ValidationError.self) {
            try Options.parse(["--replicas", "3"]).resource(["name": "a"], clearing: cleared)
        }
    }

    @Test func anAddedFieldIsATerraformAttribute() throws {
        let attribute = try #require(
            MartletTerraformProvider.Schema("", ExtendedKeyspace.fields).block?.attributes.last
        )
        #expect(
            [attribute.name, attribute.type, attribute.description] == [
                "idle_ms", #""number""#, "How long.",
            ]
        )
        #expect(throws: Problem.self) { try ExtendedKeyspace.fields.last?.validate(.integer(9)) }
        let object: Object = ["name": .string("a"), "idle_ms": .integer(20)]
        #expect(
            try ExtendedKeyspace(object) == ExtendedKeyspace(name: "a", regions: [], idleMs: 20)
        )
        #expect(try keyspace.state()["idle_ms"] == .integer(20))
    }

    @Test func anAddedFieldIsChangedAndClearedByAnUpdate() throws {
        #expect(keyspace.changedValues(since: .init(name: "a", idleMs: 10)) == ["idle_ms": 20])
        let cleared = try ExtendedKeyspace(["name": .string("a")], isUpdate: true)
        #expect(cleared == ExtendedKeyspace(name: "a", regions: [], leaderRegion: "", idleMs: 0))
        #expect(cleared.changedValues(since: keyspace) == ["idle_ms": 0])
    }

    /// The fields that make no difference to what `run` does with a resource that has `base`.
    private func dropped<Resource: DeclaredResource>(
        from base: [String: JSONValue] = ["name": "a"],
        by run: (Resource, Recorder) async throws -> Void
    ) async -> [String] {
        func effects(_ values: [String: JSONValue]) async -> [String]? {
            let recorder = Recorder()
            return (try? await run(Resource(checked: values), recorder)).map { recorder.effects }
        }
        var names: [String] = []
        let usual = await effects(base)
        for field in Resource.mutableFields where base[field.name] == nil {
            let changed = await effects(base.merging([field.name: field.sample]) { $1 })
            if changed == nil || changed == usual { names.append(field.name) }
        }
        return names
    }

    /// The operations are written by hand, and would otherwise drop a new field silently.
    @Test func eachMutableFieldReachesItsOperation() async {
        let stored = TopicResource(name: "a")
        let results = [
            await dropped { (new: TenantResource, node) in try await node.create(new, named: "a") },
            await dropped(from: [:]) { (new: TenantUpdate, node) in
                try await node.update(new, named: "a")
            },
            await dropped { (new: TopicResource, node) in try await node.create(new) },
            await dropped { (new: TopicResource, node) in
                try await node.update(new.update(since: stored))
            },
            await dropped { (new: KeyspaceResource, node) in node.note(new.policy as Any) },
            await dropped { (new: KeyspaceResource, node) in node.note(new.update(of: "a")) },
        ]
        #expect(results.allSatisfy { $0.isEmpty }, "\(results)")
    }

    @Test func eachFieldOfACachePrefixIsStoredInSomeMode() async {
        var left = Set(CachePrefixResource.fields.map(\.name))
        let bases: [[String: JSONValue]] = [
            ["prefix": "a", "mode": "durable"],
            ["prefix": "a", "mode": "write-back", "keyspace": "a"],
        ]
        for base in bases {
            let names = await dropped(from: base) { (new: CachePrefixResource, node) in
                var rule = try PrefixRule(new)
                rule.id = nil
                node.note((rule, new.policy))
            }
            left.formIntersection(names)
        }
        #expect(left == [])
    }

    /// This crashes if the descriptor has a field that the API does not report.
    @Test func aTenantIsReadBackByItsDescriptor() {
        let details = TenantDetails(TenantSummary(name: "a", admins: ["b"]))
        let expected: [String: JSONValue] = ["admins": ["b"], "regions": [], "suspended": false]
        #expect(TenantUpdate(fieldsOf: details).values == expected)
    }

    @Test func anAddedFieldIsInTheCustomResource() throws {
        #expect(ExtendedKeyspace.specProperties.last == JSONValue.Member("idleMs", schema))
        #expect(try ExtendedKeyspace(spec: ["idleMs": 20], with: ["name": "a"]) == keyspace)
    }

    /// `Codable` gives the admin API and its client the stored properties, so they must be the same fields.
    @Test func eachStoredPropertyIsInItsDescriptor() {
        func check<Resource: DeclaredResource>(_ resource: Resource, besides others: [String] = [])
        {
            let properties = Mirror(reflecting: resource).children.compactMap(\.label)
            #expect(properties == Resource.fields.map(\.camelCaseName) + others)
        }
        check(KeyspaceResource(name: "a"))
        check(TenantUpdate())
        check(UserResource(name: "a"), besides: ["initialPassword"])
        check(
            TenantResource(),
            besides: [
                "quotas", "userQuotas", "keyspaces", "topics", "cachePrefixes", "users", "acls",
            ]
        )
        check(TopicResource(name: "a"))
        check(CachePrefixResource("a", mode: .durable))
        check(ACLRule(user: "a", operation: .all, resourceType: .cluster, resourceName: nil))
    }
}
