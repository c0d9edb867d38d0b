/// The usage of one node that has not been submitted yet, as one record per tenant and minute.
struct UsageBuffer {
    private struct Key: Hashable, Comparable {
        var minute: Int64
        let tenantID: UInt32

        static func < (left: Key, right: Key) -> Bool {
            (left.minute, left.tenantID) < (right.minute, right.tenantID)
        }
    }

    private let capacity: Int
    private var records: [Key: UsageRecord] = [:]

    /// The latest minute for which a record was accepted as it came.
    private var latestMinute: Int64 = 0

    init(capacity: Int = MeteringLimits.usageRowsMax) { self.capacity = capacity }

    var count: Int { records.count }

    /// Merges a record into that of its tenant and minute.
    ///
    /// A full buffer starts no further minute. It counts traffic towards the latest one instead, so totals
    /// stay right and it grows by at most one record per tenant.
    mutating func add(_ record: UsageRecord) {
        var record = record
        if records.count >= capacity, record.minute > latestMinute {
            guard record.traffic != nil else { return }
            record.minute = latestMinute
            record.storage = nil
        }
        latestMinute = max(latestMinute, record.minute)
        let key = Key(minute: record.minute, tenantID: record.tenantID)
        if let earlier = records[key] {
            if let traffic = earlier.traffic {
                record.traffic = record.traffic ?? UsageRecord.Traffic()
                record.traffic?.add(traffic)
            }
            if let storage = earlier.storage {
                record.storage = record.storage ?? storage
                record.storage?.raise(to: storage)
            }
        }
        records[key] = record
    }

    /// Removes up to `limit` records, oldest first.
    mutating func take(limit: Int) -> [UsageRecord] {
        records.keys.sorted().prefix(limit).compactMap { records.removeValue(forKey: $0) }
    }
}
