public import MartletController
internal import MartletModel

/// What any node needs to resume a restore; it exists until that succeeds or is abandoned (docs/design/backups.md).
///
/// It is a hidden cluster setting, because the backup store may be read-only. The finished topics and
/// keyspaces carry the job's ID themselves.
public struct RestoreRecord: Codable, Sendable, Equatable {
    /// Which tenants get the backup's logins and grants (docs/design/backups.md), by their positions in the plan.
    public struct Access: Codable, Sendable, Equatable {
        /// Those that the cluster had never had when the job began.
        public var new: Positions = Positions()

        /// Those that were new or absent, until their access has been written.
        public var pending: Positions = Positions()

        public init() {}
    }

    /// A set of indices that is stored as ranges, so that thousands of tenants fit in the record.
    public struct Positions: Codable, Sendable, Equatable {
        private var ranges: [Range<Int>] = []

        public func contains(_ index: Int) -> Bool { ranges.contains { $0.contains(index) } }

        public mutating func insert(_ index: Int) {
            ranges = Array(RangeSet(ranges + [index..<index + 1]).ranges)
        }

        public mutating func remove(_ index: Int) {
            ranges = Array(RangeSet(ranges).subtracting(RangeSet(index..<index + 1)).ranges)
        }
    }

    public let job: String
    public var request: RestoreRequest

    /// The ID of the node of the latest attempt, and that attempt's start in milliseconds since 1970.
    public var node: UInt64
    public var started: Int64

    /// Whether an attempt has passed its checks, and so may have changed the cluster.
    public var hasBegun = false

    /// Nil until then.
    public var access: Access?

    public init(job: String, request: RestoreRequest, node: UInt64, started: Int64) {
        self.job = job
        self.request = request
        self.node = node
        self.started = started
    }

    /// Oldest first.
    public static func all(in settings: [TopicSetting]) -> [RestoreRecord] {
        settings.filter { $0.name.hasPrefix(InternalSetting.restoreJobPrefix) }
            .compactMap { BackupJSON.decode(RestoreRecord.self, from: ByteSlice($0.value)) }
            .sorted { $0.started < $1.started }
    }

    public var settingName: String { InternalSetting.restoreJobPrefix + job }

    /// The ID of the job's keyspace imports, the last of which a keyspace remembers.
    public var importID: UInt64 { max(1, UInt64(job, radix: 16) ?? 1) }

    public func settingValue() throws -> String {
        String(decoding: try BackupJSON.encode(self).array, as: UTF8.self)
    }

    /// Whether the job was asked to overwrite an item of this tenant.
    public func replaces(_ item: String, of tenant: String) -> Bool {
        request.replace == true && ["cluster", "tenant \(tenant)", item].contains(request.target)
    }

    /// Whether the success of `other` leaves nothing for this job to do.
    public func isSuperseded(by other: RestoreRequest) -> Bool {
        other.target == request.target && (other.replace == true || request.replace != true)
    }
}
