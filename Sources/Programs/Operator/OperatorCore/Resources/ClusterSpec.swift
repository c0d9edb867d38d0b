public import FoundationEssentials
public import MartletModel

public struct ClusterSpec: ResourceSpec {
    public struct Storage: Codable, Sendable, Equatable {
        public var size: String
        public var storageClassName: String?
    }

    /// The CRD supplies the defaults.
    public struct Upgrade: Decodable, Sendable {
        public enum Finalization: String, Decodable, Sendable {
            case automatic = "Automatic"
            case manual = "Manual"
        }

        public var canarySeconds: Int
        public var timeoutSeconds: Int
        public var finalize: Finalization
    }

    public static let kind = "Cluster"

    /// The settings that `martlet-pod` or the operator makes, and those that would break the cluster.
    private static let reservedSettings: Set<String> = [
        "admin-api", "ca-dir", "cert-file", "client-ca-file", "cluster", "config", "data-dir",
        "dev", "etcd", "etcd-advertised", "force-new-cluster", "hold-feature-level", "http",
        "initial-admin-password-file", "join", "kafka", "kafka-advertised", "kafka-auth",
        "key-file", "listener", "name", "peer", "peer-advertised", "peer-ca-file", "peer-cert-file",
        "peer-key-file", "peer-verify-member-id", "recreate-lost-partitions",
    ]

    public var replicas: Int
    public var image: String
    public var storage: Storage
    public var upgrade: Upgrade
    public var settings: [String: JSONValue]?

    /// Fields of the Pod and its container, which `PodTemplate` copies.
    public var pod: JSONValue?
    public var resources: JSONValue?
    public var paused: Bool?
    public var deletionPolicy: DeletionPolicy?

    /// The settings as flags of `martlet start`.
    func flags() throws(Outcome) -> [String] {
        let values = try settings?.texts(of: "settings") ?? [:]
        if let name = values.keys.sorted().first(where: Self.reservedSettings.contains) {
            throw Outcome(.invalidSpec, "the operator manages the setting '\(name)': remove it")
        }
        return values.sorted { $0.key < $1.key }.map { "--\($0.key)=\($0.value)" }
    }
}

extension ClusterSpec {
    public struct Status: ResourceStatus {
        public var conditions: [Condition] = []
        public var observedGeneration: Int64?

        /// With `selector`, the fields of the scale subresource.
        public var replicas: Int?
        public var selector: String?
        public var readyReplicas: Int?

        /// The image that last ran healthy on all nodes.
        public var image: String?
        public var featureLevel: Int?

        /// The highest level that a node supports; above `featureLevel` until an upgrade is finalized.
        public var newestFeatureLevel: Int?
        public var rollout: Rollout?
        public var failedRollout: FailedRollout?
        public var removal: Removal?

        public init() {}
    }

    /// The node that is being moved to a new revision and checked.
    public struct Rollout: Codable, Sendable, Equatable {
        public var revision: String
        public var node: Int
        public var canary: Bool

        /// Whether the rollout began on a node that could not start, and so may be the fix for others.
        public var repair: Bool
        public var startedAt: Date
        public var healthySince: Date?
    }

    /// A revision that was rolled back, and that is not tried again while the spec asks for it.
    public struct FailedRollout: Codable, Sendable, Equatable {
        public var revision: String
        public var message: String
    }

    /// A removal that the operator started; it never cancels one that someone else did.
    public struct Removal: Codable, Sendable, Equatable {
        public var node: Int
        public var member: String
    }
}

extension [String: JSONValue] {
    /// Converts values to text, because users write numbers and booleans without quotes.
    func texts(of field: String) throws(Outcome) -> [String: String] {
        let texts = compactMapValues(\.scalarText)
        guard let name = keys.sorted().first(where: { texts[$0] == nil }) else { return texts }
        throw Outcome(.invalidSpec, "\(field).\(name) must be a string, a number or a boolean")
    }
}
