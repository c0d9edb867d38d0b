internal import MartletServiceModel

/// Answers DNS queries for the services whose policies publish them.
///
/// An unpublished service gets the same answer as one that does not exist, and every tenant name
/// seems to exist, so a query reveals only what was published.
struct ServiceZone: Sendable {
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
            let records = Self.select(Array(labels.dropLast(2)), of: service, for: question.type)
        else { return negative(.nameError) }
        var response = DNSResponse(.noError)
        if question.type == .srv {
            response = locations(
                of: records.prefix(answersMax),
                question.name,
                [name, tenant] + domain
            )
        } else if [.a, .aaaa, .any].contains(question.type) {
            let names = Set(records.compactMap(\.hostName))
            if !names.isEmpty { willResolve() }
            let known = names.isEmpty ? [:] : await hosts.addresses(of: names, tenant: tenant)
            let found: [IPAddress] = records.flatMap { record in
                record.address.map { [$0] } ?? known[record.instance.address]?.shuffled() ?? []
            }
            guard !found.isEmpty || names.isEmpty else { return DNSResponse(.serverFailure) }
            response = addresses(found, question, answersMax)
        }
        return response.answers.isEmpty ? negative(.noError) : response
    }

    /// The instances that the labels before the service's name stand for; nil if there is no such name.
    private static func select(
        _ labels: [String],
        of service: CatalogService,
        for type: DNSType
    ) -> [InstanceRecord]? {
        // Most clients use the first address, so the order spreads the load.
        var available: [InstanceRecord] {
            service.endpointRecords.filter { !$0.instance.draining }.shuffled()
        }
        switch labels.count {
        case 0: return available
        // NXDOMAIN would tell resolvers that no name below this one exists (RFC 8020).
        case 1 where labels[0] == "_tcp": return []
        case 1: return service.records[labels[0]].map { [$0] }
        case 2 where labels[0].hasPrefix("_") && labels[1] == "_tcp":
            return type == .srv ? available : []
        default: return nil
        }
    }

    /// ANY gets a single record set (RFC 8482).
    private func addresses(
        _ found: [IPAddress],
        _ question: DNSQuery.Question,
        _ answersMax: Int
    ) -> DNSResponse {
        let byteCount: Int? =
            switch question.type {
            case .a: 4
            case .aaaa: 16
            default: found.first?.bytes.count
            }
        var seen: Set<[UInt8]> = []
        let distinct = found.map(\.bytes).filter {
            $0.count == byteCount && seen.insert($0).inserted
        }
        let answers = distinct.prefix(answersMax).map { record(question.name, .address($0)) }
        return DNSResponse(.noError, answers: answers)
    }

    private func locations(
        of instances: ArraySlice<InstanceRecord>,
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
        DNSRecord(name, ttlSeconds: Limits.recordTTLSeconds, content)
    }
}
