internal import MartletServiceModel

/// Answers DNS queries for the services whose policies publish them.
///
/// An unpublished service gets the same answer as one that does not exist, and every tenant name
/// seems to exist, so a query reveals only what was published.
struct ServiceZone: Sendable {
    /// The instances of a service that a name stands for.
    private enum Selection {
        case available
        case only([InstanceRecord])
    }

    /// The most answers that are worth preparing for a datagram; an A record takes 16 bytes.
    static let datagramAnswersMax = DNSQuery.datagramBytesMax / 16

    private let domain: [String]
    private let apex: DNSName
    private let hosts: HostResolver
    private let catalog: @Sendable (_ tenant: String) async -> Catalog?

    /// `catalog` returns nil if the node cannot tell what the tenant has.
    init(
        domain: String,
        hosts: HostResolver = HostResolver(log: nil, isAllowed: { _, _ in false }),
        catalog: @escaping @Sendable (String) async -> Catalog?
    ) {
        self.domain = domain.split(separator: ".").map(String.init)
        self.hosts = hosts
        self.catalog = catalog
        apex = DNSName(self.domain)
    }

    /// The label that names a tenant, which need not exist.
    func tenant(of query: DNSQuery) -> String? { query.question?.name.labels(under: apex)?.last }

    /// `willResolve` is called before a wait for other DNS servers.
    func response(
        to query: DNSQuery,
        answersMax: Int = .max,
        willResolve: @Sendable () -> Void = {}
    ) async -> DNSResponse {
        guard query.rejection == nil, let question = query.question else {
            return DNSResponse(query.rejection ?? .formatError)
        }
        guard question.isInternet, question.type != .axfr, question.type != .ixfr,
            let labels = question.name.labels(under: apex)
        else { return DNSResponse(.refused) }
        guard labels.count >= 2 else {
            let wantsSOA = labels.isEmpty && (question.type == .soa || question.type == .any)
            return wantsSOA ? DNSResponse(.noError, answers: [soa]) : negative(.noError)
        }
        let (name, tenant) = (labels[labels.count - 2], labels[labels.count - 1])
        guard let catalog = await catalog(tenant) else { return DNSResponse(.serverFailure) }
        guard let service = catalog.services[name], service.policy.dns,
            let selection = Self.select(Array(labels.dropLast(2)), of: service, for: question.type)
        else { return negative(.nameError) }
        var response = DNSResponse(.noError)
        if question.type == .srv {
            let records = Self.instances(selection, of: service, limit: answersMax)
            response = locations(of: records, question.name, [name, tenant] + domain)
        } else if [.a, .aaaa, .any].contains(question.type) {
            guard let pool = await addresses(selection, of: service, tenant, willResolve) else {
                return DNSResponse(.serverFailure)
            }
            response.answers = pool.draw(question.type, limit: answersMax).map {
                record(question.name, .address($0))
            }
        }
        return response.answers.isEmpty ? negative(.noError) : response
    }

    /// The instances that the labels before the service's name stand for; nil if there is no such name.
    private static func select(
        _ labels: [String],
        of service: CatalogService,
        for type: DNSType
    ) -> Selection? {
        switch labels.count {
        case 0: .available
        // NXDOMAIN would tell resolvers that no name below this one exists (RFC 8020).
        case 1 where labels[0] == "_tcp": .only([])
        case 1: service.records[labels[0]].map { .only([$0]) }
        case 2 where labels[0].hasPrefix("_") && labels[1] == "_tcp":
            type == .srv ? .available : .only([])
        default: nil
        }
    }

    /// Up to `limit` of the instances, in random order.
    private static func instances(
        _ selection: Selection,
        of service: CatalogService,
        limit: Int
    ) -> [InstanceRecord] {
        if case .only(let records) = selection { return records }
        let ids = service.answers.instanceIDs { service.availableRecords.map(\.instance.id) }
        return ids.prefix(limit).compactMap { service.records[$0] }
    }

    /// Nil if the instances have only host names, and none has an address.
    private func addresses(
        _ selection: Selection,
        of service: CatalogService,
        _ tenant: String,
        _ willResolve: () -> Void
    ) async -> AddressPool? {
        let records: [InstanceRecord]
        switch selection {
        case .only(let selected): records = selected
        case .available:
            if let pool = service.answers.addressPool { return pool }
            records = service.availableRecords
        }
        let names = Set(records.compactMap(\.hostName))
        if !names.isEmpty { willResolve() }
        let known = names.isEmpty ? [:] : await hosts.addresses(of: names, tenant: tenant)
        let pool = AddressPool(records, resolved: known)
        guard !pool.isEmpty || names.isEmpty else { return nil }
        if case .available = selection { service.answers.keep(pool, hasHostNames: !names.isEmpty) }
        return pool
    }

    private func locations(
        of instances: [InstanceRecord],
        _ owner: DNSName,
        _ serviceLabels: [String]
    ) -> DNSResponse {
        var response = DNSResponse(.noError)
        for found in instances {
            let host = found.hostName?.split(separator: ".").map(String.init)
            let target = DNSName(host ?? [found.instance.id] + serviceLabels)
            let (weight, port) = (UInt16(found.instance.weight), UInt16(found.instance.port))
            response.answers.append(
                record(owner, .service(weight: weight, port: port, target: target))
            )
            guard let address = found.address else { continue }
            response.additionals.append(record(target, .address(address.bytes)))
        }
        return response
    }

    private var soa: DNSRecord { record(apex, .startOfAuthority) }

    /// The SOA record tells resolvers how long they may cache the answer (RFC 2308).
    private func negative(_ code: DNSResponse.Code) -> DNSResponse {
        DNSResponse(code, authorities: [soa])
    }

    private func record(_ name: DNSName, _ content: DNSRecord.Content) -> DNSRecord {
        DNSRecord(name, ttlSeconds: DiscoveryLimits.recordTTLSeconds, content)
    }
}
