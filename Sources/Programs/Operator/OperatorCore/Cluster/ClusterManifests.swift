internal import MartletModel

/// The Kubernetes objects of a cluster, other than its Secrets.
public struct ClusterManifests: Sendable {
    static let ports = [
        ("etcd", ClusterNames.etcdPort), ("peer", 2380), ("http", 8080),
        ("admin", ClusterNames.adminPort), ("kafka", ClusterNames.kafkaPort),
    ]

    private let names: ClusterNames

    public init(_ names: ClusterNames) { self.names = names }

    /// The StatefulSet comes last, so that its Pods find the others.
    public func all(for plan: ClusterPlan) -> [ObjectManifest] {
        let founders =
            plan.workload.replicas < ClusterPlanner.foundersMax ? 1 : ClusterPlanner.foundersMax
        let environment = [
            // Once a cluster has existed, Pods that have all lost their volumes must not open an empty one.
            PodTemplate.foundersKey: plan.workload.stable == nil ? "\(founders)" : "0",
            PodTemplate.holdKey: "\(plan.holdsFeatureLevel)",
        ]
        let budget: JSONValue = [
            "maxUnavailable": 1, "selector": ["matchLabels": .texts(names.selectorLabels)],
        ]
        return [
            service(names.headless, isHeadless: true), service(names.key, isHeadless: false),
            object(.configMap, names.environment, ["data": .texts(environment)]),
            object(.disruptionBudget, names.key, ["spec": budget]), statefulSet(plan.workload),
        ]
    }

    /// With `OnDelete`, a Pod gets a new template only when the operator deletes it.
    public func statefulSet(_ workload: Workload) -> ObjectManifest {
        let claim: JSONValue = [
            "metadata": ["name": "data", "labels": .texts(names.labels)],
            "spec": [
                "accessModes": ["ReadWriteOnce"],
                "storageClassName": workload.storage.storageClassName.map(JSONValue.string),
                "resources": ["requests": ["storage": .string(workload.storage.size)]],
            ],
        ]
        let spec: JSONValue = [
            "replicas": .integer(workload.replicas),
            "serviceName": .string(names.headless.name), "podManagementPolicy": "Parallel",
            "updateStrategy": ["type": "OnDelete"],
            "persistentVolumeClaimRetentionPolicy": [
                "whenDeleted": "Retain", "whenScaled": "Retain",
            ],
            "selector": ["matchLabels": .texts(names.selectorLabels)],
            "template": workload.template.content, "volumeClaimTemplates": [claim],
        ]
        var set = object(StatefulSet.type, names.key, ["spec": spec])
        set.annotations = [Marks.workload: workload.sortedText]
        return set
    }

    /// Nodes find each other through the headless Service before they are ready.
    private func service(_ key: ObjectKey, isHeadless: Bool) -> ObjectManifest {
        let ports = Self.ports.filter { isHeadless || !["peer", "http"].contains($0.0) }
            .map { name, number -> JSONValue in
                ["name": .string(name), "port": .integer(number), "targetPort": .string(name)]
            }
        // The Pods do not declare this port, because a change of their template would restart every cluster.
        let redis: JSONValue = [
            "name": "resp", "port": .integer(ClusterNames.redisPort),
            "targetPort": .integer(ClusterNames.redisPort),
        ]
        var spec: [String: JSONValue] = [
            "selector": .texts(names.selectorLabels), "ports": .array(ports + [redis]),
        ]
        if isHeadless { (spec["clusterIP"], spec["publishNotReadyAddresses"]) = ("None", true) }
        return object(.service, key, ["spec": .fields(spec)])
    }

    private func object(_ type: ResourceType, _ key: ObjectKey, _ body: JSONValue) -> ObjectManifest
    {
        ObjectManifest(type, key, labels: names.labels, body)
    }
}
