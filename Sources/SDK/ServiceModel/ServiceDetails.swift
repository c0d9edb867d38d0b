/// A service's instances and policy at one moment.
///
/// A service needs no creation: one that nobody has used has no instances and the default policy.
public struct ServiceDetails: Sendable, Hashable, Codable {
    /// The service's name.
    public var name: String

    /// The instances in the order of their IDs, including those that are draining.
    public var instances: [ServiceInstance]

    /// The service's policy, or the default one.
    public var policy: ServicePolicy

    /// The revision at which the policy was last set; 0 if the service has none.
    public var policyRevision: Int64

    /// An opaque value that changes with the instances or the policy, and is the same on all nodes.
    public var version: String

    /// The instances that should get new traffic.
    public var available: [ServiceInstance] { instances.filter { !$0.draining } }

    package init(
        name: String,
        instances: [ServiceInstance],
        policy: ServicePolicy,
        policyRevision: Int64,
        version: String
    ) {
        self.name = name
        self.instances = instances
        self.policy = policy
        self.policyRevision = policyRevision
        self.version = version
    }
}

/// A service in a list.
public struct ServiceSummary: Sendable, Hashable, Codable {
    /// The service's name.
    public var name: String

    /// The number of instances, including those that are draining.
    public var instances: Int

    /// The number of instances that are draining.
    public var draining: Int

    /// Whether the policy publishes the service by DNS.
    public var dns: Bool

    /// Whether the policy requires mutual TLS.
    public var mtls: Bool

    package init(name: String, instances: Int, draining: Int, dns: Bool, mtls: Bool) {
        self.name = name
        self.instances = instances
        self.draining = draining
        self.dns = dns
        self.mtls = mtls
    }
}
