internal import MartletBytes
public import MartletController

/// What any node needs to resume a restore; it exists until that succeeds or is abandoned (ADR 94).
///
/// It is a hidden cluster setting, because the backup store may be read-only. The finished topics and
/// keyspaces carry the job's ID themselves.
public struct RestoreRecord: Codable, Sendable, Equatable {
    public let job: String
    public var request: RestoreRequest

    /// The ID of the node of the latest attempt, and that attempt's start in milliseconds since 1970.
    public var node: UInt64
    public var started: Int64

    /// Whether an attempt has passed its checks, and so may have changed the cluster.
    public var hasBegun = false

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
