internal import FoundationEssentials
internal import MartletModel
internal import MartletOperations
internal import MartletServiceModel

/// An instance as the keyspace holds it.
struct InstanceRecord: Sendable, Equatable {
    /// The stored JSON.
    struct Value: Sendable, Equatable, Codable {
        var instance: ServiceInstance
        var session: String?
    }

    private(set) var value: Value

    /// Nil if the instance has a host name.
    private(set) var address: IPAddress?
    let lease: Int64
    let createRevision: Int64
    let modRevision: Int64

    var instance: ServiceInstance { value.instance }

    /// Returns nil for an entry that no registration could have written.
    init?(_ entry: KeyValue, id: String) {
        guard entry.lease != 0, var value = CatalogJSON.decode(Value.self, from: entry.value),
            value.instance.id == id, let instance = try? Validation.validated(value.instance)
        else { return nil }
        value.instance = instance
        self.value = value
        address = IPAddress(instance.address)
        lease = entry.lease
        createRevision = entry.createRevision
        modRevision = entry.modRevision
    }

    var hostName: String? { address == nil ? instance.address : nil }

    /// The instance at each of its host's addresses, which share its weight.
    func resolved(to addresses: [IPAddress]) -> [InstanceRecord] {
        addresses.map { address in
            var record = self
            record.address = address
            record.value.instance.address = address.text
            record.value.instance.weight = max(1, instance.weight / addresses.count)
            return record
        }
    }

    /// Whether a request with this session may act on the instance; one without a session always may.
    func accepts(session: String?) -> Bool { session == nil || session == value.session }
}

extension ServicePolicy {
    /// An invalid policy admits no callers, because the default one would turn mutual TLS off.
    init(stored bytes: ByteSlice) {
        if let policy = CatalogJSON.decode(ServicePolicy.self, from: bytes),
            (try? Validation.check(policy)) != nil
        {
            self = policy
        } else {
            self.init()
            mtls = MutualTLS(allowedCallers: [])
        }
    }
}

/// The API's JSON, except that unknown fields are skipped, so that a later version can add some.
enum CatalogJSON {
    static func encode(_ value: some Encodable) throws -> ByteSlice {
        ByteSlice([UInt8](try JSON.encode(value)))
    }

    static func decode<Value: Decodable>(_ type: Value.Type, from bytes: ByteSlice) -> Value? {
        let decoder = BoundedDecoder(keys: .snakeCase)
        return try? decoder.decode(type, from: bytes.array)
    }
}
