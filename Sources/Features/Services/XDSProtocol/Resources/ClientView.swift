internal import MartletServiceModel

/// The part of a tenant's catalogue that one client may see, as xDS resources.
///
/// A service that the client may not read looks like one that does not exist: it has no endpoints. That
/// stops the traffic of a client that loses access, which a deleted resource would not, as gRPC keeps those.
struct ClientView<Record: ServiceRecord>: Sendable {
    let client: ClientContext
    var records: [String: Record]
    var isReadable: @Sendable (String) -> Bool
    var certificate: ServiceCertificate?

    func service(_ name: String) -> Service {
        guard let record = records[name], isReadable(name) else { return Service(name: name) }
        // A client without an identity gets no address to which it would send plain text.
        let canCall = record.policy.mtls == nil || client.profile.service != nil
        return Service(
            name: name,
            policy: record.policy,
            endpoints: canCall ? record.endpoints : []
        )
    }

    /// The resources that a wildcard subscription selects.
    func wildcardNames(of type: ResourceType) -> Set<String> {
        let profile = client.profile
        switch type {
        case .listener where client.isEnvoy:
            return Set(profile.upstreams.keys.map { ResourceName.upstreamPrefix + $0 })
                .union(profile.outbound == nil ? [] : [ResourceName.outbound])
                .union(profile.sidecar == nil ? [] : [ResourceName.inbound])
        case .listener: return Set(readableNames)
        case .cluster:
            let reached =
                (profile.isLimitedToUpstreams ? [] : readableNames) + profile.upstreams.keys
            return Set(reached.flatMap { service($0).clusterNames })
                .union(profile.sidecar == nil ? [] : [ResourceName.application])
        case .route, .endpoint, .secret: return []
        }
    }

    func resource(_ type: ResourceType, named name: String) -> AnyMessage? {
        switch type {
        case .listener: listener(name)?.packed
        case .route: routes(name)?.packed
        case .cluster: cluster(name)?.packed
        case .endpoint: endpoints(name)?.packed
        case .secret: certificate.flatMap { Secret(named: name, from: $0) }?.packed
        }
    }

    func endpoints(_ name: String) -> ClusterLoadAssignment? {
        Subset(clusterName: name).map {
            ClusterLoadAssignment($0, of: service($0.service), for: client)
        }
    }

    private var readableNames: [String] { records.keys.filter(isReadable).sorted() }

    /// The service that the client acts as, whose policy it must enforce even if it may not read it.
    private var own: Service? {
        client.profile.service.map {
            Service(name: $0, policy: records[$0]?.policy ?? ServicePolicy())
        }
    }

    private func listener(_ name: String) -> Listener? {
        let profile = client.profile
        if name == ResourceName.outbound {
            return profile.outbound.map { Listener(outboundAt: $0, for: client) }
        }
        if name.hasPrefix(ResourceName.upstreamPrefix) {
            let target = String(name.trimmingPrefix(ResourceName.upstreamPrefix))
            return profile.upstreams[target].map {
                Listener(to: service(target), at: $0, for: client)
            }
        }
        if let address = inboundAddress(ofListener: name) {
            return own.map { Listener(named: name, inboundTo: $0, at: address, for: client) }
        }
        return ClientProfile.isServiceName(name) ? Listener(channelTo: name, for: client) : nil
    }

    private func inboundAddress(ofListener name: String) -> SocketEndpoint? {
        if name == ResourceName.inbound { return client.profile.sidecar?.inbound }
        guard name.hasPrefix(ResourceName.serverPrefix) else { return nil }
        return SocketEndpoint(name.trimmingPrefix(ResourceName.serverPrefix))
    }

    private func routes(_ name: String) -> RouteConfiguration? {
        switch name {
        case ResourceName.inbound: return own.map { RouteConfiguration(inboundTo: $0, for: client) }
        case ResourceName.outbound:
            let services = readableNames.map(service).filter { $0.policy.protocol != .tcp }
            return RouteConfiguration(outboundTo: services, for: client)
        default:
            guard ClientProfile.isServiceName(name) else { return nil }
            return RouteConfiguration(of: service(name), for: client)
        }
    }

    private func cluster(_ name: String) -> Cluster? {
        guard name == ResourceName.application else {
            return Subset(clusterName: name).map {
                Cluster($0, of: service($0.service), for: client)
            }
        }
        guard let sidecar = client.profile.sidecar, let own else { return nil }
        return Cluster(application: sidecar.application, speaking: own.policy.protocol)
    }
}
