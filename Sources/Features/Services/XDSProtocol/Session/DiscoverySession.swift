internal import MartletEtcdWire
public import MartletModel

/// The state of one aggregated discovery stream, in xDS's state-of-the-world variant.
///
/// It does no I/O: its owner passes in requests and changes, and sends what ``takeResponses()`` returns.
/// Changes are made before anything breaks. New clusters and endpoints go first. Listeners and routes follow
/// once the client has accepted the clusters, which Envoy does when they are ready for traffic. Only after
/// it has accepted those is an old cluster removed, or left without a serving endpoint.
public struct DiscoverySession<Record: ServiceRecord>: Sendable {
    public struct Response: Sendable {
        public let type: ResourceType

        /// A `DiscoveryResponse`.
        public let message: ByteSlice
    }

    /// What a request means to the stream's owner.
    public struct Receipt: Sendable {
        /// Set if the request is a NACK.
        public var rejection: (type: ResourceType, reason: String)?

        /// The services that the client has newly asked for and may not read.
        public var deniedServices: [String] = []
    }

    private var view: ClientView<Record>
    private var revision: Int64 = 0
    private var responseCount: UInt64 = 0
    private var subscriptions: [ResourceType: Subscription] = [:]

    /// What waits for the client to accept its routes.
    private var hasRetainedClusters = false
    private var deferredEndpoints: Set<String> = []

    /// Creates a session that sees nothing until it is given a catalogue and access.
    public init(_ profile: ClientProfile, trustDomain: TrustDomain, certificateMilliseconds: Int) {
        let client = ClientContext(
            profile: profile,
            trustDomain: trustDomain,
            certificateMilliseconds: certificateMilliseconds
        )
        view = ClientView(client: client, records: [:], isReadable: { _ in false })
    }

    /// Whether the client has an identity and has asked for its secrets.
    public var wantsCertificate: Bool {
        view.client.profile.service != nil && !self[.secret].names.isEmpty
    }

    public mutating func receive(_ request: ClientRequest) -> Receipt {
        guard let type = request.type else { return Receipt() }
        let added = self[type].receive(request)
        var receipt = Receipt()
        // Envoy's message can quote the resource.
        receipt.rejection = request.error.map { (type, type == .secret ? "not logged" : $0) }
        if type == .endpoint {
            receipt.deniedServices = Set(added.map(ResourceName.service)).filter {
                ClientProfile.isServiceName($0) && !view.isReadable($0)
            }.sorted()
        }
        return receipt
    }

    public mutating func setAccess(isReadable: @escaping @Sendable (String) -> Bool) {
        view.isReadable = isReadable
        invalidateRouting()
        self[.endpoint].invalidateAll()
    }

    public mutating func setCertificate(_ certificate: ServiceCertificate) {
        view.certificate = certificate
        self[.secret].invalidateAll()
    }

    /// Replaces the tenant's services; `revision` becomes part of the responses' versions.
    public mutating func setCatalog(_ records: [String: Record], revision: Int64) {
        let old = view
        view.records = records
        self.revision = revision
        let relevant = namedServices ?? Set(records.keys).union(old.records.keys)
        let changed = relevant.filter { old.records[$0] != records[$0] }
        guard !changed.isEmpty else { return }
        let changesRouting = changed.contains {
            old.records[$0]?.policy != records[$0]?.policy
                || !old.service($0).hasSameRouting(as: view.service($0))
        }
        if changesRouting { invalidateRouting() }
        let endpoints = self[.endpoint].names.filter {
            changed.contains(ResourceName.service(of: $0))
        }
        self[.endpoint].invalidate(endpoints)
    }

    /// The responses that are due, in the order in which they must be sent.
    public mutating func takeResponses() -> [Response] {
        var responses = [respond(.cluster), respond(.endpoint), respond(.secret)]
        if self[.cluster].isSettled, self[.endpoint].stale.isEmpty {
            responses += [respond(.listener), respond(.route), respond(.secret)]
        }
        if areRoutesSettled {
            if hasRetainedClusters, !areRoutesRejected { self[.cluster].invalidateAll() }
            let deferred = deferredEndpoints
            deferredEndpoints = []
            self[.endpoint].invalidate(deferred)
            responses += [respond(.cluster), respond(.endpoint)]
        }
        return responses.compactMap(\.self)
    }

    private subscript(type: ResourceType) -> Subscription {
        get { subscriptions[type] ?? Subscription(type) }
        _modify { yield &subscriptions[type, default: Subscription(type)] }
    }

    /// The only services that the client's resources depend on; nil if they can depend on any.
    private var namedServices: Set<String>? {
        let isBroad = subscriptions.values.contains {
            $0.isWildcard || $0.names.contains(ResourceName.outbound)
        }
        guard !isBroad, !view.client.isEnvoy else { return nil }
        return Set(subscriptions.values.flatMap(\.names).map(ResourceName.service))
            .union(view.client.profile.service.map { [$0] } ?? [])
    }

    private var areRoutesSettled: Bool { self[.listener].isSettled && self[.route].isSettled }

    private var areRoutesRejected: Bool { self[.listener].isRejected || self[.route].isRejected }

    private mutating func invalidateRouting() {
        for type in [ResourceType.listener, .route, .cluster] { self[type].invalidateAll() }
    }

    private mutating func respond(_ type: ResourceType) -> Response? {
        guard self[type].isDue else { return nil }
        guard let resources = type.isComplete ? allResources(type) : changedResources(type) else {
            self[type].markCurrent()
            return nil
        }
        if type.isComplete, view.client.isEnvoy { resendDependencies(of: resources, type) }
        responseCount += 1
        self[type].markSent(resources, nonce: "\(responseCount)")
        let response = DiscoveryResponse(
            versionInfo: "\(revision).\(responseCount)",
            resources: resources.sorted { $0.key < $1.key }.map(\.value),
            typeURL: type.url,
            nonce: "\(responseCount)"
        )
        return Response(type: type, message: response.encoded)
    }

    /// The resources of a complete type; nil if the client has them.
    private mutating func allResources(_ type: ResourceType) -> [String: AnyMessage]? {
        let subscription = self[type]
        var names = subscription.names.union(
            subscription.isWildcard ? view.wildcardNames(of: type) : []
        )
        if type == .cluster {
            let unused = Set(subscription.sent.keys).subtracting(names)
            hasRetainedClusters =
                (1...XDSLimits.retainedClustersMax).contains(unused.count)
                && (!areRoutesSettled || areRoutesRejected)
            if hasRetainedClusters { names.formUnion(unused) }
        }
        var resources: [String: AnyMessage] = [:]
        for name in names { resources[name] = view.resource(type, named: name) }
        return subscription.isOwedResponse || resources != subscription.sent ? resources : nil
    }

    /// The resources that the client lacks; nil if there are none.
    private mutating func changedResources(_ type: ResourceType) -> [String: AnyMessage]? {
        let subscription = self[type]
        var resources: [String: AnyMessage] = [:]
        for name in subscription.stale {
            let resource = view.resource(type, named: name)
            guard resource != subscription.sent[name] else { continue }
            if type == .endpoint, !areRoutesSettled, subscription.sent[name] != nil,
                view.endpoints(name)?.isServing == false
            {
                deferredEndpoints.insert(name)
            } else {
                resources[name] = resource
            }
        }
        guard !resources.isEmpty else { return nil }
        // A client may have dropped the valid resources of a response that it rejected.
        return subscription.isRejected ? subscription.sent.merging(resources) { $1 } : resources
    }

    /// Envoy does not use a new or changed cluster or listener until it gets what that refers to.
    private mutating func resendDependencies(
        of resources: [String: AnyMessage],
        _ type: ResourceType
    ) {
        let sent = self[type].sent
        let changed = Set(resources.filter { $0.value != sent[$0.key] }.keys)
        guard !changed.isEmpty else { return }
        let (routes, secrets) = (self[.route].names, self[.secret].names)
        if type == .cluster { self[.endpoint].resend(changed) } else { self[.route].resend(routes) }
        self[.secret].resend(secrets)
    }
}
