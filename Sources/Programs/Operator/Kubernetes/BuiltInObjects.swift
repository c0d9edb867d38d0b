public import FoundationEssentials

// Kubernetes's own kinds, with only the fields that the operator reads. It writes them as `ObjectManifest`s.

public struct Pod: KubernetesObject {
    public struct Status: Decodable, Sendable {
        public var conditions: [PodCondition]?
        public var containerStatuses: [ContainerStatus]?
    }

    public struct PodCondition: Decodable, Sendable {
        public var type: String
        public var status: String
        public var reason: String?
    }

    public struct ContainerStatus: Decodable, Sendable {
        public struct Detail: Decodable, Sendable {
            public var reason: String?
        }

        public var name: String
        public var restartCount: Int

        /// Has one of the keys `waiting`, `running` and `terminated`.
        public var state: [String: Detail]?
    }

    public static let type = ResourceType("v1", "Pod")
    public var metadata: ObjectMeta
    public var status: Status?
}

public struct PersistentVolumeClaim: KubernetesObject {
    public struct Spec: Decodable, Sendable {
        public struct Resources: Decodable, Sendable {
            public var requests: [String: String]?
        }

        public var resources: Resources?
    }

    public struct Status: Decodable, Sendable {
        public var phase: String?
    }

    public static let type = ResourceType("v1", "PersistentVolumeClaim")
    public var metadata: ObjectMeta
    public var spec: Spec
    public var status: Status?
}

public struct StatefulSet: KubernetesObject {
    public struct Status: Decodable, Sendable {
        public var observedGeneration: Int64?
    }

    public static let type = ResourceType("apps/v1", "StatefulSet")
    public var metadata: ObjectMeta
    public var status: Status?
}

public struct RoleBinding: KubernetesObject {
    public static let type = ResourceType("rbac.authorization.k8s.io/v1", "RoleBinding")
    public var metadata: ObjectMeta
}

public struct Secret: KubernetesObject, CustomStringConvertible {
    public static let type = ResourceType("v1", "Secret")
    public var metadata: ObjectMeta
    public var data: [String: Data]?

    /// The value of a key, if it is UTF-8.
    public subscript(name: String) -> String? {
        data?[name].flatMap { String(validating: $0, as: UTF8.self) }
    }

    /// Keeps the data out of logs.
    public var description: String { "Secret \(key)" }
}

extension ResourceType {
    public static let service = ResourceType("v1", "Service")
    public static let configMap = ResourceType("v1", "ConfigMap")
    public static let disruptionBudget = ResourceType("policy/v1", "PodDisruptionBudget")
    static let event = ResourceType("v1", "Event")
}
