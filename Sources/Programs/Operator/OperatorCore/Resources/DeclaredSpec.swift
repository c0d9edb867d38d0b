internal import MartletModel
public import MartletResources

/// A resource whose custom resource has exactly the fields of its descriptor.
public protocol OperatedResource: DeclaredResource {
    static var kind: String { get }
    static var list: WritableKeyPath<TenantResource, [Self]?> { get }
    static func target(_ name: String, in tenant: String) -> Deletable
}

extension KeyspaceResource: OperatedResource {
    public static let kind = "Keyspace"
    public static var list: WritableKeyPath<TenantResource, [Self]?> { \.keyspaces }
    public static func target(_ name: String, in tenant: String) -> Deletable {
        .keyspace(name, tenant: tenant)
    }
}

extension TopicResource: OperatedResource {
    public static let kind = "Topic"
    public static var list: WritableKeyPath<TenantResource, [Self]?> { \.topics }
    public static func target(_ name: String, in tenant: String) -> Deletable {
        .topic(name, tenant: tenant)
    }
}

/// The spec of a Keyspace or a Topic.
public struct DeclaredSpec<Resource: OperatedResource>: TenantScopedSpec {
    private enum CodingKeys: CodingKey { case clusterRef, tenant, name, deletionPolicy }

    public typealias Status = TenantStatus
    public static var kind: String { Resource.kind }

    public let clusterRef: ClusterReference
    public let tenant: String?
    public let name: String?
    public let deletionPolicy: DeletionPolicy?
    private let json: JSONValue

    public init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        clusterRef = try fields.decode(ClusterReference.self, forKey: .clusterRef)
        tenant = try fields.decodeIfPresent(String.self, forKey: .tenant)
        name = try fields.decodeIfPresent(String.self, forKey: .name)
        deletionPolicy = try fields.decodeIfPresent(DeletionPolicy.self, forKey: .deletionPolicy)
        json = try JSONValue(from: decoder)
    }

    public func resource(named name: String, in tenant: String) throws(Outcome) -> TenantResource {
        guard
            Resource.target(name, in: tenant) != .keyspace("default", tenant: tenant)
                || deletionPolicy != .delete
        else {
            throw Outcome(.invalidSpec, "the keyspace 'default' cannot be deleted: use Retain")
        }
        var resource = TenantResource(name: tenant)
        resource[keyPath: Resource.list] = [try Resource(spec: json, with: ["name": .string(name)])]
        return try resource.validated()
    }
}

extension DeclaredResource {
    /// Reads the descriptor's fields from a spec, except those that are `given`, and ignores its others.
    init(spec: JSONValue, with given: [String: JSONValue]) throws(Outcome) {
        var values = given
        for field in Self.fields where given[field.name] == nil {
            let key = field.camelCaseName
            values[field.name] = spec[key]
            if case .stringMap = field.kind, let map = spec[key], map.members != nil {
                values[field.name] = .texts(try map.fields.texts(of: key))
            }
        }
        do {
            try self.init(values: values)
        } catch {
            throw Outcome(.invalidSpec, "the spec cannot be read: \(error)")
        }
    }
}
