internal import MartletServiceModel

extension RouteConfiguration {
    /// The routes of one service, whatever host the requests name.
    init(of service: Service, for client: ClientContext) {
        let host = VirtualHost(service, domain: "*", for: client)
        self.init(name: service.name, virtualHosts: [host])
    }

    /// The routes of all services, selected by the `Host` header.
    init(outboundTo services: [Service], for client: ClientContext) {
        self.init(
            name: ResourceName.outbound,
            virtualHosts: services.map { VirtualHost($0, domain: $0.name, for: client) },
            ignorePortInHostMatching: true
        )
    }

    /// Passes the requests of the allowed callers to a service's own instance.
    init(inboundTo service: Service, for client: ClientContext) {
        var route = Route(match: RouteMatch(prefix: "/"))
        if client.isEnvoy {
            route.route = RouteAction(cluster: ResourceName.application, timeout: .zero)
        } else {
            route.nonForwardingAction = EmptyMessage()
        }
        let callers = service.policy.mtls.map { mtls in
            client.trustDomain.matchers(of: mtls).map {
                RBACPrincipal(authenticated: AuthenticatedPrincipal(principalName: $0))
            }
        }
        let policy = RBACPolicy(
            permissions: [RBACPermission(matchesAny: true)],
            principals: callers ?? [RBACPrincipal(matchesAny: true)]
        )
        let policies =
            policy.principals.isEmpty ? [] : [RBACPolicyEntry(key: "callers", value: policy)]
        let access = RBACPerRoute(rbac: RBACFilter(rules: RBACRules(policies: policies)))
        let host = VirtualHost(
            name: service.name,
            domains: ["*"],
            routes: [route],
            typedPerFilterConfig: [AnyEntry(key: Filter.authorizationName, value: access.packed)]
        )
        self.init(name: ResourceName.inbound, virtualHosts: [host])
    }
}

extension VirtualHost {
    fileprivate init(_ service: Service, domain: String, for client: ClientContext) {
        let routes = (service.policy.routes + [ServicePolicy.Route()]).map { rule in
            let headers = (rule.headers ?? [:]).sorted(by: <).map {
                HeaderMatcher(name: $0.key, stringMatch: StringMatcher(exact: $0.value))
            }
            return Route(
                match: RouteMatch(prefix: rule.pathPrefix ?? "/", headers: headers),
                route: RouteAction(rule, of: service, for: client)
            )
        }
        self.init(name: service.name, domains: [domain], routes: routes)
    }
}

extension RouteAction {
    fileprivate init(_ rule: ServicePolicy.Route, of service: Service, for client: ClientContext) {
        self.init()
        let destinations = service.destinations(of: rule.split)
        if destinations.count == 1 {
            cluster = destinations[0].cluster
        } else {
            weightedClusters = WeightedClusters(
                clusters: destinations.map {
                    ClusterWeight(name: $0.cluster, weight: UInt32Value($0.weight))
                }
            )
        }
        let limit = (rule.timeoutMs ?? service.policy.timeoutMs).map(
            ProtoDuration.init(milliseconds:)
        )
        if client.isEnvoy {
            timeout = limit ?? .zero
        } else {
            maxStreamDuration = limit.map { MaxStreamDuration(maxStreamDuration: $0) }
        }
        retryPolicy = (rule.retries ?? service.policy.retries).map { RetryPolicy($0, for: client) }
    }
}

extension RetryPolicy {
    /// How often Envoy draws a host for a retry before it accepts one that has already failed.
    private static let hostDraws: Int64 = 5

    /// With a backoff of 1 ms, a call of grpcio 1.86 hangs until its deadline instead of being retried.
    private static let grpcBackoffMin = 5

    fileprivate init(_ retries: ServicePolicy.Retries, for client: ClientContext) {
        let backoffMin = client.isEnvoy ? 1 : Self.grpcBackoffMin
        self.init(
            retryOn: retries.on.joined(separator: ","),
            numRetries: UInt32Value(retries.attempts),
            retryBackOff: retries.backoffMs.map {
                RetryBackOff(baseInterval: ProtoDuration(milliseconds: max($0, backoffMin)))
            }
        )
        guard client.isEnvoy else { return }
        perTryTimeout = retries.perTryTimeoutMs.map(ProtoDuration.init(milliseconds:))
        hostSelectionRetryMaxAttempts = Self.hostDraws
        retryHostPredicate = [
            NamedConfig(
                name: "envoy.retry_host_predicates.previous_hosts",
                typedConfig: PreviousHostsPredicate().packed
            )
        ]
    }
}
