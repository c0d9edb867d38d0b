public import MartletModel

/// An object as it is sent to the API server: all the fields that its writer manages.
public struct ObjectManifest: Encodable, Sendable {
    public let type: ResourceType
    public let key: ObjectKey
    public var labels: [String: String]
    public var annotations: [String: String] = [:]

    /// Makes the write fail with a conflict if the object has changed since this version.
    public var resourceVersion: String?

    /// The top-level fields other than `apiVersion`, `kind` and `metadata`.
    public let body: JSONValue
    private var owner: JSONValue?

    public init(
        _ type: ResourceType,
        _ key: ObjectKey,
        labels: [String: String] = [:],
        _ body: JSONValue
    ) {
        self.type = type
        self.key = key
        self.labels = labels
        self.body = body
    }

    /// The same object, which Kubernetes deletes together with its owner.
    public func owned(by object: some KubernetesObject) -> Self {
        var owned = self
        owned.owner = object.ownerReference
        return owned
    }

    public func encode(to encoder: any Encoder) throws {
        var fields = body.fields
        fields["apiVersion"] = .string(type.apiVersion)
        fields["kind"] = .string(type.kind)
        fields["metadata"] = [
            "namespace": .string(key.namespace),
            "name": .string(key.name),
            "resourceVersion": resourceVersion.map(JSONValue.string),
            "labels": labels.isEmpty ? nil : .texts(labels),
            "annotations": annotations.isEmpty ? nil : .texts(annotations),
            "ownerReferences": owner.map { [$0] },
        ]
        try fields.encode(to: encoder)
    }
}

extension KubernetesObject {
    /// An entry of another object's `ownerReferences`.
    public var ownerReference: JSONValue {
        [
            "apiVersion": .string(Self.type.apiVersion), "kind": .string(Self.type.kind),
            "name": .string(metadata.name), "uid": .string(metadata.uid ?? ""), "controller": true,
        ]
    }
}
