/// Combines usage records into one row per tenant and period.
public struct UsageReport {
    public struct Row: Sendable, Equatable {
        /// The start of the period, in milliseconds since 1970.
        public let start: Int64
        public let tenant: String
        public let tenantID: UInt32

        /// The sum over all nodes.
        public internal(set) var traffic = UsageRecord.Traffic()

        /// The period's peak; nil if it has no sample.
        public internal(set) var storage: UsageRecord.Storage?
    }

    private struct Key: Hashable {
        let start: Int64
        let tenantID: UInt32
    }

    private let periodMilliseconds: Int64
    private var table: [Key: Row] = [:]

    /// Periods start at multiples of their length since 1970, so days are those of UTC.
    public init(periodMinutes: Int64 = 1) {
        precondition(periodMinutes > 0, "a period must have a length")
        periodMilliseconds = periodMinutes * UsageRecord.minuteMilliseconds
    }

    public var rowCount: Int { table.count }

    /// The rows, sorted by time and tenant.
    public var rows: [Row] {
        table.values.sorted {
            ($0.start, $0.tenant, $0.tenantID) < ($1.start, $1.tenant, $1.tenantID)
        }
    }

    public mutating func add(_ record: UsageRecord) {
        let start = record.minute - record.minute % periodMilliseconds
        let key = Key(start: start, tenantID: record.tenantID)
        var row = table[key] ?? Row(start: start, tenant: record.tenant, tenantID: record.tenantID)
        if let traffic = record.traffic { row.traffic.add(traffic) }
        if var sample = record.storage {
            sample.raise(to: row.storage ?? sample)
            row.storage = sample
        }
        table[key] = row
    }
}
