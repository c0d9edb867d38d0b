@_exported public import MartletServiceModel

extension ServicesClient {
    /// The service catalogue of the client's tenant.
    public var discovery: DiscoveryClient { DiscoveryClient(client: self) }
}

/// Registers service instances, finds them, and manages their services' policies.
public struct DiscoveryClient: Sendable {
    private struct ServicePage: Decodable {
        let items: [ServiceSummary]
        let nextCursor: String?
    }

    private struct PolicyResult: Decodable { let revision: Int64 }

    let client: ServicesClient

    /// Runs `body` while an instance is registered, and deregisters the instance afterwards.
    ///
    /// If the registration expires because the cluster could not be reached, `body` keeps running and
    /// the instance is registered again, with the weight and drain state that it last had.
    ///
    /// - Parameters:
    ///   - instance: Where this process serves; it should already accept connections.
    ///   - service: The service's name.
    ///   - timeToLive: How long the instance stays listed after a crash of this process, from 2 seconds
    ///     to 1 hour. It is rounded up to whole seconds.
    ///   - body: Serves requests, and must stop when it is cancelled.
    /// - Returns: The result of `body`.
    /// - Throws: The errors of `body`, and ``MartletError`` if the first registration fails. If another
    ///   process registers the same instance ID, `body` is cancelled and the code is `conflict`.
    public func withRegistration<Result: Sendable>(
        of instance: ServiceInstance,
        in service: String,
        timeToLive: Duration = .seconds(10),
        _ body: @escaping @Sendable (ServiceRegistration) async throws -> Result
    ) async throws -> Result {
        let registration = try ServiceRegistration(
            instance,
            in: service,
            timeToLive: timeToLive,
            self
        )
        return try await client.pool.holdingOpen { try await registration.run(body) }
    }

    /// Lists the services that the caller may describe.
    ///
    /// - Returns: The services that have an instance or a policy, in the order of their names.
    /// - Throws: ``MartletError`` if a request fails.
    public func services() async throws -> [ServiceSummary] {
        var services: [ServiceSummary] = []
        var cursor: String?
        repeat {
            let query = ["limit": "500", "cursor": cursor]
            let page: ServicePage = try await client.call(
                ServiceRequest("discovery.list", .get, ["services"], query: query)
            )
            services += page.items
            cursor = page.nextCursor
        } while cursor != nil
        return services
    }

    /// Reads a service, including every change that completed before the call.
    ///
    /// - Parameter name: The service's name.
    /// - Returns: Its instances and policy.
    /// - Throws: ``MartletError`` if the request fails.
    public func service(_ name: String) async throws -> ServiceDetails {
        try await client.call(ServiceRequest("discovery.get", .get, Self.path(name)))
    }

    /// Follows a service.
    ///
    /// - Parameter name: The service's name; it need not have instances yet.
    /// - Returns: Its current state, and then its latest state after each change.
    public func updates(of name: String) -> ServiceUpdates {
        ServiceUpdates(client: client, name: name)
    }

    /// Registers an instance, or replaces the one with its ID, without renewing it.
    ///
    /// - Parameters:
    ///   - instance: The instance.
    ///   - service: The service's name.
    ///   - timeToLive: How long it stays listed without a heartbeat, from 2 seconds to 1 hour.
    /// - Returns: The instance as it is listed.
    /// - Throws: ``MartletError`` if the request fails.
    @discardableResult
    public func register(
        _ instance: ServiceInstance,
        in service: String,
        timeToLive: Duration = .seconds(10)
    ) async throws -> ServiceInstance {
        let endpoint = try InstanceEndpoint(service: service, id: instance.id)
        return try await client.call(endpoint.register(instance, timeToLive: timeToLive))
    }

    /// Restarts an instance's time to live.
    ///
    /// - Parameters:
    ///   - id: The instance's ID.
    ///   - service: The service's name.
    /// - Returns: The instance as it is listed.
    /// - Throws: ``MartletError``, with the code `notFound` if the instance has expired.
    @discardableResult
    public func heartbeat(_ id: String, in service: String) async throws -> ServiceInstance {
        try await client.call(InstanceEndpoint(service: service, id: id).heartbeat)
    }

    /// Changes an instance's drain state or weight.
    ///
    /// - Parameters:
    ///   - id: The instance's ID.
    ///   - service: The service's name.
    ///   - draining: Whether it should get no new traffic; nil leaves that as it is.
    ///   - weight: Its new weight; nil leaves it as it is.
    /// - Returns: The instance as it is listed.
    /// - Throws: ``MartletError``, with the code `notFound` if there is no such instance.
    @discardableResult
    public func update(
        _ id: String,
        in service: String,
        draining: Bool? = nil,
        weight: Int? = nil
    ) async throws -> ServiceInstance {
        let change = InstanceChange(draining: draining, weight: weight)
        return try await client.call(InstanceEndpoint(service: service, id: id).update(change))
    }

    /// Removes an instance; a process that keeps it registered will register it again.
    ///
    /// - Parameters:
    ///   - id: The instance's ID.
    ///   - service: The service's name.
    /// - Throws: ``MartletError``, with the code `notFound` if there is no such instance.
    public func deregister(_ id: String, in service: String) async throws {
        try await client.send(InstanceEndpoint(service: service, id: id).deregister)
    }

    /// Replaces a service's policy.
    ///
    /// - Parameters:
    ///   - policy: The whole policy.
    ///   - service: The service's name.
    ///   - revision: The `policyRevision` that the service must still have; nil replaces any policy.
    /// - Returns: The new policy's revision.
    /// - Throws: ``MartletError``, with the code `invalidArgument` if the policy is invalid, or
    ///   `conflict` if the service has another revision, or if the policy leaves out the old one's
    ///   `mtls` or `allowedCallers`; `martlet service policy set` can remove those.
    @discardableResult
    public func setPolicy(
        _ policy: ServicePolicy,
        of service: String,
        ifRevision revision: Int64? = nil
    ) async throws -> Int64 {
        let request = try ServiceRequest(
            "discovery.set_policy",
            .put,
            Self.path(service, "policy"),
            query: ["if_revision": revision.map { "\($0)" }]
        )
        let result: PolicyResult = try await client.call(request.with(policy))
        return result.revision
    }

    /// Returns a service to the default policy.
    ///
    /// - Parameter service: The service's name.
    /// - Throws: ``MartletError``, with the code `notFound` if the service has no policy.
    public func deletePolicy(of service: String) async throws {
        try await client.send(
            ServiceRequest("discovery.delete_policy", .delete, Self.path(service, "policy"))
        )
    }

    /// An empty segment would select another route.
    static func path(_ segments: String...) throws -> [String] {
        guard !segments.contains("") else {
            throw MartletError(.invalidArgument, "a service name or instance ID must not be empty")
        }
        return ["services"] + segments
    }
}
