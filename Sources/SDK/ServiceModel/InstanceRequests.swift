/// The body of a request to register an instance.
package struct InstanceRegistration: Sendable, Codable {
    /// What the keys of instances start with in `__martlet_services`; no other key has a lease.
    package static let keyPrefix = "instances/"

    package static let defaultTTLSeconds = 10

    /// The minimum is that of a lease.
    package static let ttlSeconds = 2...3_600

    package var ttlSeconds: Int?

    /// Chosen by the registering process, so that it can tell when another has taken its instance ID.
    package var session: String?

    private var address: String
    private var port: Int
    private var zone: String?
    private var weight: Int?
    private var labels: [String: String]?
    private var draining: Bool?

    package init(_ instance: ServiceInstance, ttlSeconds: Int, session: String?) {
        self.ttlSeconds = ttlSeconds
        self.session = session
        address = instance.address
        port = instance.port
        zone = instance.zone
        weight = instance.weight
        labels = instance.labels
        draining = instance.draining
    }

    package func instance(id: String) -> ServiceInstance {
        ServiceInstance(
            id: id,
            address: address,
            port: port,
            zone: zone ?? "",
            weight: weight ?? ServiceInstance.defaultWeight,
            labels: labels ?? [:],
            draining: draining ?? false
        )
    }
}

/// The body of a request to change a registered instance; a field that is nil stays as it is.
package struct InstanceChange: Sendable, Codable {
    package var draining: Bool?
    package var weight: Int?

    package init(draining: Bool?, weight: Int?) {
        self.draining = draining
        self.weight = weight
    }
}
