public import MartletController
internal import MartletModel

/// What any node needs to undo a restore's change of a tenant's quotas.
///
/// It is a hidden cluster setting, because the backup store may be read-only.
public struct QuotaRaise: Codable, Sendable {
    public let job: String

    /// The ID of the node that runs the job.
    public let node: UInt64
    public let tenant: UInt64

    /// Above that of every raise that was in effect when this one began.
    private let order: UInt64

    /// The limits by the quotas' names.
    public var original: [String: UInt64] = [:]
    public var raised: [String: UInt64] = [:]

    public init(job: String, node: UInt64, tenant: UInt64, after settings: [TopicSetting]) {
        self.job = job
        self.node = node
        self.tenant = tenant
        order = (Self.all(in: settings).first?.order ?? 0) + 1
    }

    /// Newest first, which is the order in which to undo them.
    public static func all(in settings: [TopicSetting]) -> [QuotaRaise] {
        settings.filter { $0.name.hasPrefix(InternalSetting.quotaRaisePrefix) }
            .compactMap { BackupJSON.decode(QuotaRaise.self, from: ByteSlice($0.value)) }
            .sorted { $0.order > $1.order }
    }

    public var settingName: String { "\(InternalSetting.quotaRaisePrefix)\(job)-\(tenant)" }

    public func settingValue() throws -> String {
        String(decoding: try BackupJSON.encode(self).array, as: UTF8.self)
    }
}
