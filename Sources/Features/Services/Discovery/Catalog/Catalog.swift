public import MartletModel
public import MartletOperations
public import MartletServiceModel

/// One tenant's services.
public struct Catalog: KeyspaceView {
    /// The services that have an instance or a policy, by name.
    public private(set) var services: [String: CatalogService] = [:]

    public init() {}

    public var hasHostNames: Bool { services.values.contains { !$0.hostNames.isEmpty } }

    var instanceCount: Int { services.values.reduce(0) { $0 + $1.records.count } }

    public mutating func put(_ entry: KeyValue) {
        switch CatalogKey(entry.key) {
        case .instance(let service, let id):
            change(service) { $0.set(InstanceRecord(entry, id: id), for: id) }
        case .policy(let service):
            change(service) { $0.set(ServicePolicy(stored: entry.value), at: entry.modRevision) }
        case nil: break
        }
    }

    public mutating func remove(_ key: ByteSlice) {
        switch CatalogKey(key) {
        case .instance(let service, let id): change(service) { $0.set(nil, for: id) }
        case .policy(let service): change(service) { $0.set(ServicePolicy(), at: 0) }
        case nil: break
        }
    }

    private mutating func change(_ name: String, _ body: (inout CatalogService) -> Void) {
        var service = services.release(name) ?? CatalogService(name: name)
        body(&service)
        if !service.records.isEmpty || service.policyRevision != 0 { services[name] = service }
    }
}

/// A service's instances and policy, all of which are valid.
public struct CatalogService: Sendable, Equatable {
    public let name: String
    public private(set) var policy = ServicePolicy()

    /// Zero if the service has no policy.
    private(set) var policyRevision: Int64 = 0

    /// By instance ID.
    private(set) var records: [String: InstanceRecord] = [:]

    /// The host names of the instances that have one, by instance ID.
    private(set) var hostNames: [String: String] = [:]

    /// The highest `modRevision` of `records`.
    private var instanceRevision: Int64 = 0

    /// Replaced whenever an instance changes.
    private(set) var answers = AnswerCache()

    init(name: String) { self.name = name }

    /// Identifies the service's state within one keyspace, whichever revision a view was loaded at.
    ///
    /// It is the newest revision of any of its keys, and their number. A write that is still in
    /// effect raises the first, and deletions alone lower the second.
    var version: String {
        "\(max(instanceRevision, policyRevision))-\(records.count + (policyRevision == 0 ? 0 : 1))"
    }

    /// All instances, in the order of their IDs.
    public var instances: [ServiceInstance] {
        records.values.map(\.instance).sorted { $0.id < $1.id }
    }

    /// The newest instance at each address and port, in the order of their IDs; some may be draining.
    ///
    /// A process that restarts under a new ID shares them with its predecessor until that expires.
    public var endpoints: [ServiceInstance] {
        endpointRecords.map(\.instance).sorted { ($0.id, $0.address) < ($1.id, $1.address) }
    }

    /// The records of `endpoints`, in no particular order.
    var endpointRecords: [InstanceRecord] {
        let byAddress = Dictionary(records.values.map { ($0.instance.hostAndPort, $0) }) {
            ($0.createRevision, $0.instance.id) > ($1.createRevision, $1.instance.id) ? $0 : $1
        }
        return Array(byAddress.values)
    }

    /// The records of the endpoints that are not draining.
    var availableRecords: [InstanceRecord] { endpointRecords.filter { !$0.instance.draining } }

    /// The service with IP addresses in place of its host names.
    func resolved(by addresses: [String: [IPAddress]]) -> CatalogService {
        var service = self
        (service.hostNames, service.answers) = ([:], AnswerCache())
        for (id, host) in hostNames {
            // Many servers on a host with both families listen on IPv4 only.
            let all = addresses[host] ?? []
            let preferred = all.filter { $0.bytes.count == 4 }
            let named = service.records.removeValue(forKey: id)
            for record in named?.resolved(to: preferred.isEmpty ? all : preferred) ?? [] {
                service.records["\(id)/\(record.instance.address)"] = record
            }
        }
        return service
    }

    var summary: ServiceSummary {
        ServiceSummary(
            name: name,
            instances: records.count,
            draining: records.values.count { $0.instance.draining },
            dns: policy.dns,
            mtls: policy.mtls != nil
        )
    }

    fileprivate mutating func set(_ record: InstanceRecord?, for id: String) {
        let old = records.release(id)
        hostNames.release(id)
        records[id] = record
        hostNames[id] = record?.hostName
        answers = AnswerCache()
        if let record {
            instanceRevision = max(instanceRevision, record.modRevision)
        } else if old?.modRevision == instanceRevision {
            instanceRevision = records.values.map(\.modRevision).max() ?? 0
        }
    }

    fileprivate mutating func set(_ policy: ServicePolicy, at revision: Int64) {
        (self.policy, policyRevision) = (policy, revision)
    }
}

extension ViewSnapshot<Catalog> {
    /// The `version` of ``details(of:)``.
    func version(of name: String) -> String {
        view.services[name].map { "\(incarnation)-\($0.version)" } ?? "0"
    }

    func details(of name: String) -> ServiceDetails {
        let service = view.services[name] ?? CatalogService(name: name)
        return ServiceDetails(
            name: name,
            instances: service.instances,
            policy: service.policy,
            policyRevision: service.policyRevision,
            version: version(of: name)
        )
    }
}
