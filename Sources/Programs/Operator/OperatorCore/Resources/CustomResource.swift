public import FoundationEssentials
public import MartletResources

/// The `spec` of one of the operator's kinds; the CRDs in Deploy/helm/martlet-operator describe the fields.
public protocol ResourceSpec: Decodable, Sendable {
    associatedtype Status: ResourceStatus

    static var kind: String { get }
}

public protocol ResourceStatus: Codable, Sendable, Equatable {
    init()
    var conditions: [Condition] { get set }
    var observedGeneration: Int64? { get set }
}

extension ResourceStatus {
    public var isReady: Bool { conditions["Ready"]?.isTrue == true }

    /// Sets a condition for the object's current generation.
    public mutating func set(
        _ type: String = "Ready",
        _ isTrue: Bool,
        _ outcome: Outcome,
        of object: ObjectMeta,
        now: Date
    ) {
        observedGeneration = object.generation
        conditions.set(
            type,
            isTrue,
            reason: outcome.reason.text,
            message: outcome.message,
            generation: object.generation,
            now: now
        )
    }
}

/// An object of one of the operator's kinds.
///
/// One whose spec cannot be decoded is still read, so that it cannot stop the watch of all the others.
public struct CustomResource<Spec: ResourceSpec>: KubernetesObject {
    private enum CodingKeys: CodingKey { case metadata, spec, status }

    public static var type: ResourceType { ResourceType("martlet.dev/v1alpha1", Spec.kind) }

    public var metadata: ObjectMeta
    public let decodedSpec: Result<Spec, Outcome>
    public var status: Spec.Status

    public var spec: Spec? { try? decodedSpec.get() }

    public init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        metadata = try fields.decode(ObjectMeta.self, forKey: .metadata)
        status = (try? fields.decode(Spec.Status.self, forKey: .status)) ?? Spec.Status()
        do {
            decodedSpec = .success(try fields.decode(Spec.self, forKey: .spec))
        } catch {
            decodedSpec = .failure(Outcome(.invalidSpec, "the spec cannot be read: \(error)"))
        }
    }
}

public typealias Cluster = CustomResource<ClusterSpec>
public typealias Tenant = CustomResource<TenantSpec>
public typealias Keyspace = CustomResource<DeclaredSpec<KeyspaceResource>>
public typealias Topic = CustomResource<DeclaredSpec<TopicResource>>
public typealias User = CustomResource<UserSpec>
public typealias Backup = CustomResource<BackupSpec>

/// What happens to the data when its resource is deleted.
public enum DeletionPolicy: String, Codable, Sendable {
    case retain = "Retain"
    case delete = "Delete"
}

/// Names a Cluster; without a namespace, one in the resource's own.
public struct ClusterReference: Decodable, Sendable {
    public var name: String
    public var namespace: String?
}

/// The spec of a resource that exists inside a Martlet cluster.
public protocol ClusterScopedSpec: ResourceSpec {
    var clusterRef: ClusterReference { get }
    var deletionPolicy: DeletionPolicy? { get }

    /// Whether the resource may be in another namespace than its Cluster.
    static var crossesNamespaces: Bool { get }
}

extension CustomResource where Spec: ClusterScopedSpec {
    public var clusterKey: ObjectKey? {
        spec.map { spec in
            let namespace = Spec.crossesNamespaces ? spec.clusterRef.namespace : nil
            return ObjectKey(namespace ?? metadata.namespace, spec.clusterRef.name)
        }
    }
}

/// The labels, annotations and finalizer that the operator sets or reads.
public enum Marks {
    public static let manager = "martlet-operator"
    public static let managedBy = "app.kubernetes.io/managed-by"
    public static let finalizer = "martlet.dev/finalizer"
    public static let cluster = "martlet.dev/cluster"
    public static let user = "martlet.dev/user"
    public static let password = "martlet.dev/password"
    public static let revision = "martlet.dev/revision"
    public static let image = "martlet.dev/image"
    public static let workload = "martlet.dev/workload"
    public static let allowDataLoss = "martlet.dev/allow-data-loss"
}
