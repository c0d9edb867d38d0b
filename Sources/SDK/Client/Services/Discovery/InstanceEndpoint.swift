internal import MartletServiceModel

/// Builds the requests for one instance.
struct InstanceEndpoint: Sendable {
    private let path: [String]
    private let session: String?

    /// With a session, requests fail once another process has registered the same ID.
    init(service: String, id: String, session: String? = nil) throws {
        path = try DiscoveryClient.path(service, "instances", id)
        self.session = session
    }

    func register(_ instance: ServiceInstance, timeToLive: Duration) throws -> ServiceRequest {
        let seconds = Int(clamping: timeToLive.secondsRoundedUp)
        return try ServiceRequest("discovery.register", .put, path, effect: .idempotentWrite)
            .with(InstanceRegistration(instance, ttlSeconds: seconds, session: session))
    }

    var heartbeat: ServiceRequest {
        ServiceRequest(
            "discovery.heartbeat",
            .post,
            path + ["heartbeat"],
            query: ["session": session],
            effect: .idempotentWrite
        )
    }

    func update(_ change: InstanceChange) throws -> ServiceRequest {
        try ServiceRequest(
            "discovery.update",
            .patch,
            path,
            query: ["session": session],
            effect: .idempotentWrite
        ).with(change)
    }

    /// With a session, repeating it cannot remove the registration of a successor.
    var deregister: ServiceRequest {
        ServiceRequest(
            "discovery.deregister",
            .delete,
            path,
            query: ["session": session],
            effect: session == nil ? .write : .idempotentWrite
        )
    }
}
