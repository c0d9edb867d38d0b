internal import Crypto
internal import FoundationEssentials
internal import MartletModel

/// The Pod of a node, which is that of the `martlet` chart; `martlet-pod` founds or joins the cluster.
public struct PodTemplate: Codable, Sendable, Equatable {
    static let container = "martlet"
    static let foundersKey = "POD_FOUNDERS"
    static let holdKey = "MARTLET_HOLD_FEATURE_LEVEL"

    /// The fields of `spec.pod` that replace those of the Pod's spec.
    private static let podFields = [
        "imagePullSecrets", "nodeSelector", "priorityClassName", "securityContext",
        "serviceAccountName", "tolerations", "topologySpreadConstraints",
    ]

    /// A digest of everything that needs a restart when it changes.
    public let revision: String
    public let image: String
    let content: JSONValue

    /// The certificates stay mounted beside the CAs, because an image before 0.3.0 uses only those.
    public init(_ spec: ClusterSpec, _ names: ClusterNames, _ cas: [Authority]) throws(Outcome) {
        let pod = spec.pod ?? [:]
        var podSpec = Self.podSpec(names, cas, pod["volumes"]?.elements ?? []).fields
        podSpec["containers"] = [try Self.container(spec, names, cas)]
        for name in Self.podFields where pod[name] != nil { podSpec[name] = pod[name] }
        let affinity = podSpec["affinity"]?.fields ?? [:]
        podSpec["affinity"] = .fields(affinity.merging(pod["affinity"]?.fields ?? [:]) { $1 })
        let labels = (pod["labels"]?.fields ?? [:]).merging(JSONValue.texts(names.labels).fields) {
            $1
        }
        var annotations = pod["annotations"]?.fields ?? [:]
        let digest = SHA256.hash(
            data: Data(
                JSONValue.array([podSpec, labels, annotations].map { .fields($0) }).sortedText.utf8
            )
        )
        revision = digest.prefix(5).map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
        image = spec.image
        annotations[Marks.revision] = .string(revision)
        annotations[Marks.image] = .string(image)
        content = [
            "metadata": ["labels": .fields(labels), "annotations": .fields(annotations)],
            "spec": .fields(podSpec),
        ]
    }

    private static func podSpec(
        _ names: ClusterNames,
        _ cas: [Authority],
        _ volumes: [JSONValue]
    ) -> JSONValue {
        func secret(_ name: String, _ key: ObjectKey) -> JSONValue {
            [
                "name": .string(name),
                "secret": ["secretName": .string(key.name), "defaultMode": 0o440],
            ]
        }
        let selector: JSONValue = ["matchLabels": .texts(names.selectorLabels)]
        var own: [JSONValue] = [
            ["name": "run", "emptyDir": ["sizeLimit": "1Mi"]], secret("tls", names.tls(.client)),
            secret("peer-tls", names.tls(.peer)), secret("admin", names.admin),
        ]
        if !cas.isEmpty { own.append(secret("authorities", names.authorities)) }
        let otherHosts: JSONValue = [
            "topologyKey": "kubernetes.io/hostname", "labelSelector": selector,
        ]
        let zones: JSONValue = [
            "maxSkew": 1, "topologyKey": "topology.kubernetes.io/zone",
            "whenUnsatisfiable": "ScheduleAnyway", "labelSelector": selector,
        ]
        let user: JSONValue? = names.userID.map { .integer($0) }
        let security: JSONValue = [
            "runAsNonRoot": true, "runAsUser": user, "runAsGroup": user, "fsGroup": user,
            "fsGroupChangePolicy": "OnRootMismatch", "seccompProfile": ["type": "RuntimeDefault"],
        ]
        return [
            "automountServiceAccountToken": false, "enableServiceLinks": false,
            "terminationGracePeriodSeconds": 90, "securityContext": security,
            "affinity": [
                "podAntiAffinity": ["requiredDuringSchedulingIgnoredDuringExecution": [otherHosts]]
            ],
            "topologySpreadConstraints": [zones], "volumes": .array(own + volumes),
        ]
    }

    private static func container(
        _ spec: ClusterSpec,
        _ names: ClusterNames,
        _ cas: [Authority]
    ) throws(Outcome) -> JSONValue {
        func mount(_ name: String, _ path: String, isReadOnly: Bool = true) -> JSONValue {
            [
                "name": .string(name), "mountPath": .string(path),
                "readOnly": isReadOnly ? true : nil,
            ]
        }
        func probe(_ path: String, every seconds: Int64, failures: Int64) -> JSONValue {
            [
                "httpGet": ["path": .string(path), "port": "http"], "timeoutSeconds": 5,
                "periodSeconds": .integer(seconds), "failureThreshold": .integer(failures),
            ]
        }
        var mounts = [
            mount("data", "/var/lib/martlet", isReadOnly: false),
            mount("run", "/run/martlet", isReadOnly: false), mount("tls", "/etc/martlet/tls"),
            mount("peer-tls", "/etc/martlet/peer-tls"), mount("admin", "/etc/martlet/admin"),
        ]
        if !cas.isEmpty { mounts.append(mount("authorities", "/etc/martlet/ca")) }
        let ports = ClusterManifests.ports.map { name, number -> JSONValue in
            ["name": .string(name), "containerPort": .integer(number)]
        }
        let security: JSONValue = [
            "allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true,
            "capabilities": ["drop": ["ALL"]],
        ]
        let container: [String: JSONValue?] = [
            "name": .string(Self.container), "image": .string(spec.image),
            "imagePullPolicy": spec.pod?["imagePullPolicy"],
            "command": ["martlet-pod", "start"] as JSONValue,
            "args": .array(try spec.flags().map(JSONValue.string)),
            "env": .array(try environment(names, cas, adding: spec.pod?["env"]?.elements ?? [])),
            "envFrom": spec.pod?["envFrom"], "ports": .array(ports), "resources": spec.resources,
            "startupProbe": probe("/livez", every: 1, failures: 1_800),
            "livenessProbe": probe("/livez", every: 10, failures: 6),
            "readinessProbe": probe("/readyz", every: 2, failures: 3),
            "lifecycle": ["preStop": ["exec": ["command": ["martlet-pod", "drain"]]]] as JSONValue,
            "securityContext": security,
            "terminationMessagePolicy": .string("FallbackToLogsOnError"),
            "volumeMounts": .array(mounts + (spec.pod?["volumeMounts"]?.elements ?? [])),
        ]
        return .fields(container.compactMapValues(\.self))
    }

    /// Two values come from a ConfigMap, so that changing them restarts nothing.
    private static func environment(
        _ names: ClusterNames,
        _ cas: [Authority],
        adding extra: [JSONValue]
    ) throws(Outcome) -> [JSONValue] {
        func shared(_ name: String) -> JSONValue {
            let source: JSONValue = ["name": .string(names.environment.name), "key": .string(name)]
            return ["name": .string(name), "valueFrom": ["configMapKeyRef": source]]
        }
        func field(_ name: String, _ path: String) -> JSONValue {
            ["name": .string(name), "valueFrom": ["fieldRef": ["fieldPath": .string(path)]]]
        }
        let defaults: [JSONValue] = [
            field("MARTLET_RACK", "metadata.labels['topology.kubernetes.io/zone']"),
            ["name": "MARTLET_LOG_FORMAT", "value": "json"],
        ]
        var own: [JSONValue] = [
            field("POD_NAME", "metadata.name"), field("POD_NAMESPACE", "metadata.namespace"),
            ["name": "POD_DOMAIN", "value": .string(names.podDomain)], shared(foundersKey),
            ["name": "POD_TLS", "value": "true"], ["name": "POD_AUTH", "value": "true"],
            ["name": "POD_DRAIN_SECONDS", "value": "45"], shared(holdKey),
        ]
        let issuing: [JSONValue] = [
            ["name": "POD_CAS", "value": .string(cas.map(\.rawValue).joined(separator: " "))],
            [
                "name": "POD_CERT_HOSTS",
                "value": .string(names.serviceHosts.joined(separator: " ")),
            ],
        ]
        if !cas.isEmpty { own += issuing }
        let reserved = own.map { $0["name"] }
        if let name = extra.first(where: { reserved.contains($0["name"]) })?["name"]?.string {
            throw Outcome(.invalidSpec, "the operator manages the variable \(name): remove it")
        }
        let given = extra.map { $0["name"] }
        return own + defaults.filter { !given.contains($0["name"]) } + extra
    }
}

extension Encodable {
    /// JSON that is the same in every process; the operator's values can all be encoded.
    var sortedText: String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        guard let data = try? encoder.encode(self) else {
            preconditionFailure("JSON has no infinite numbers")
        }
        return String(decoding: data, as: UTF8.self)
    }
}
