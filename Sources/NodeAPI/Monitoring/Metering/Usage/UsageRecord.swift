public import MartletModel

/// A record of the usage topic: one node's traffic for a tenant, or a sample of the tenant's storage.
///
/// A minute has several records. Traffic is added up, and of the storage samples the highest counts.
public struct UsageRecord: Sendable, Equatable, Codable {
    /// The start of the minute, in milliseconds since 1970.
    public var minute: Int64
    public var tenant: String

    /// Tells apart tenants that had the same name at different times.
    public var tenantID: UInt32

    /// The name of the node that wrote the record.
    public var node: String
    public var traffic: Traffic?
    public var storage: Storage?

    private enum CodingKeys: String, CodingKey {
        case minute = "minute_ms"
        case tenantID = "tenant_id"
        case tenant, node, traffic, storage
    }

    /// What one node served since its previous record.
    public struct Traffic: Sendable, Equatable, Codable {
        public var requests: UInt64 = 0
        public var bytesIn: UInt64 = 0
        public var bytesOut: UInt64 = 0
        public var throttledRequests: UInt64 = 0

        /// Nil instead of zero, as in the records of earlier releases.
        public var dnsQueries: UInt64?
        public var cacheByteSeconds: UInt64?

        private enum CodingKeys: String, CodingKey {
            case requests
            case bytesIn = "bytes_in"
            case bytesOut = "bytes_out"
            case throttledRequests = "throttled_requests"
            case dnsQueries = "dns_queries"
            case cacheByteSeconds = "cache_byte_seconds"
        }

        mutating func add(_ other: Traffic) {
            requests &+= other.requests
            bytesIn &+= other.bytesIn
            bytesOut &+= other.bytesOut
            throttledRequests &+= other.throttledRequests
            if let count = other.dnsQueries { dnsQueries = (dnsQueries ?? 0) &+ count }
            if let held = other.cacheByteSeconds {
                cacheByteSeconds = (cacheByteSeconds ?? 0) &+ held
            }
        }
    }

    /// What the tenant has in the whole cluster.
    public struct Storage: Sendable, Equatable, Codable {
        public var bytes: UInt64 = 0
        public var partitions = 0

        mutating func raise(to other: Storage) {
            bytes = max(bytes, other.bytes)
            partitions = max(partitions, other.partitions)
        }
    }
}

extension UsageRecord {
    static let minuteMilliseconds: Int64 = 60_000

    /// Returns nil unless the bytes are a usage record.
    public init?(json: ByteSlice) {
        guard let record: UsageRecord = RecordJSON.decode(json), record.minute >= 0 else {
            return nil
        }
        self = record
    }

    /// The start of the minute that contains a time.
    public static func minute(of milliseconds: Int64) -> Int64 {
        max(0, milliseconds - milliseconds % minuteMilliseconds)
    }
}
