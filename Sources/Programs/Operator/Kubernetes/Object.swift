public import FoundationEssentials

/// A namespaced kind of Kubernetes object.
public struct ResourceType: Sendable, Hashable {
    /// Such as `v1` or `apps/v1`.
    public let apiVersion: String
    public let kind: String
    public let plural: String

    public init(_ apiVersion: String, _ kind: String, plural: String? = nil) {
        self.apiVersion = apiVersion
        self.kind = kind
        self.plural = plural ?? kind.lowercased() + "s"
    }

    /// The path of the collection in one namespace, or in all.
    func path(in namespace: String?) -> String {
        (apiVersion.contains("/") ? "/apis/" : "/api/") + apiVersion
            + (namespace.map { "/namespaces/\($0.percentEncoded)" } ?? "") + "/\(plural)"
    }

    func path(of key: ObjectKey) -> String {
        "\(path(in: key.namespace))/\(key.name.percentEncoded)"
    }
}

/// Identifies an object among those of its kind.
public struct ObjectKey: Sendable, Hashable, Comparable, CustomStringConvertible {
    public let namespace: String
    public let name: String

    public init(_ namespace: String, _ name: String) {
        self.namespace = namespace
        self.name = name
    }

    public var description: String { "\(namespace)/\(name)" }

    public static func < (left: Self, right: Self) -> Bool {
        (left.namespace, left.name) < (right.namespace, right.name)
    }
}

/// The fields of Kubernetes's `ObjectMeta` that the operator reads.
public struct ObjectMeta: Codable, Sendable, Equatable {
    public struct Owner: Codable, Sendable, Equatable {
        public var uid: String
    }

    public var namespace: String
    public var name: String
    public var uid: String?
    public var resourceVersion: String?
    public var generation: Int64?
    public var creationTimestamp: Date?
    public var deletionTimestamp: Date?
    public var labels: [String: String]?
    public var annotations: [String: String]?
    public var finalizers: [String]?
    public var ownerReferences: [Owner]?

    public init(_ key: ObjectKey) { (namespace, name) = (key.namespace, key.name) }
}

/// An object as it is read from the API server.
public protocol KubernetesObject: Decodable, Sendable {
    static var type: ResourceType { get }
    var metadata: ObjectMeta { get }
}

extension KubernetesObject {
    public var key: ObjectKey { ObjectKey(metadata.namespace, metadata.name) }
    public var isDeleting: Bool { metadata.deletionTimestamp != nil }

    public func isOwned(by owner: some KubernetesObject) -> Bool {
        metadata.ownerReferences?.contains { $0.uid == owner.metadata.uid } == true
    }
}

extension String {
    /// Escapes everything but the unreserved characters of RFC 3986.
    var percentEncoded: String {
        utf8.map { byte in
            let character = Character(Unicode.Scalar(byte))
            let isUnreserved =
                character.isASCII
                && (character.isLetter || character.isNumber || "-._~".contains(character))
            return isUnreserved
                ? String(character) : (byte < 16 ? "%0" : "%") + String(byte, radix: 16)
        }.joined()
    }
}
