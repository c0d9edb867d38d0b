/// One of a cluster's two CAs, as named by `martlet certs init`.
public enum Authority: String, CaseIterable, Sendable { case client, peer }

/// The names, addresses and labels of a Cluster's objects, which are those of the `martlet` chart.
public struct ClusterNames: Sendable {
    public static let etcdPort = 2379
    public static let adminPort = 8443
    public static let kafkaPort = 9092
    public static let redisPort = 6379

    public let key: ObjectKey

    /// Kubernetes's DNS domain, such as `cluster.local`.
    private let domain: String

    /// The user and group of the Pods; nil if the platform assigns them.
    let userID: Int?

    public init(_ key: ObjectKey, domain: String, isOnOpenShift: Bool = false) {
        userID = isOnOpenShift ? nil : 10_001
        self.key = key
        self.domain = domain
    }

    public var headless: ObjectKey { suffixed("headless") }
    public var environment: ObjectKey { suffixed("env") }
    public var authorities: ObjectKey { suffixed("ca") }
    public func tls(_ kind: Authority) -> ObjectKey { suffixed(kind == .peer ? "peer-tls" : "tls") }
    public var admin: ObjectKey { suffixed("admin") }
    public var secrets: [ObjectKey] { [authorities, tls(.client), tls(.peer), admin] }

    public var podDomain: String { "\(headless.name).\(key.namespace).svc.\(domain)" }
    public var serviceHost: String { "\(key.name).\(key.namespace).svc.\(domain)" }

    /// The names under which clients reach the Service.
    var serviceHosts: [String] {
        let service = "\(key.name).\(key.namespace)"
        return [key.name, service, "\(service).svc", serviceHost]
    }

    public var selector: String { "\(Marks.cluster)=\(key.name)" }
    var selectorLabels: [String: String] { [Marks.cluster: key.name] }

    public var labels: [String: String] {
        [
            Marks.cluster: key.name, Marks.managedBy: Marks.manager,
            "app.kubernetes.io/name": "martlet", "app.kubernetes.io/instance": key.name,
        ]
    }

    /// Whether the operator created the object for a Cluster of this name.
    public func isManaged(_ object: ObjectMeta) -> Bool {
        object.labels?[Marks.managedBy] == Marks.manager
            && object.labels?[Marks.cluster] == key.name
    }

    public func pod(_ ordinal: Int) -> String { "\(key.name)-\(ordinal)" }
    public func host(_ ordinal: Int) -> String { "\(pod(ordinal)).\(podDomain)" }

    public func ordinal(ofPod name: some StringProtocol) -> Int? {
        let ordinal = name.split(separator: "-").last.flatMap { Int($0) }
        return ordinal.map(pod) == String(name) ? ordinal : nil
    }

    public func ordinal(ofVolume name: String) -> Int? {
        name.hasPrefix("data-") ? ordinal(ofPod: name.dropFirst("data-".count)) : nil
    }

    /// A member has a peer URL from the moment it is added, but a name only once it has started.
    public func ordinal(ofPeer url: String) -> Int? {
        let host = url.split(separator: "/").last?.prefix { $0 != ":" } ?? ""
        let ordinal = ordinal(ofPod: host.prefix { $0 != "." })
        return ordinal.map(self.host) == String(host) ? ordinal : nil
    }

    private func suffixed(_ suffix: String) -> ObjectKey {
        ObjectKey(key.namespace, "\(key.name)-\(suffix)")
    }
}
