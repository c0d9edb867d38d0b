public import FoundationEssentials
public import MartletController
internal import MartletModel

/// The positions of groups that a backup lacks, which a restore saves before it deletes their topics.
///
/// It is a hidden cluster setting that lasts as long as its job's `RestoreRecord`.
public struct KeptPositions: Sendable {
    public struct Position: Codable, Sendable, Equatable {
        public var group: Data
        public var isShared: Bool
        public var offset: BackupCatalog.GroupOffset

        public init(group: Data, isShared: Bool, offset: BackupCatalog.GroupOffset) {
            self.group = group
            self.isShared = isShared
            self.offset = offset
        }
    }

    /// By tenant name.
    public var tenants: [String: [Position]] = [:]

    /// Empty if the job has saved none.
    public init(of job: String, in image: MetadataImage) {
        guard let value = image.clusterSetting(Self.settingName(of: job)),
            let saved = BackupJSON.decode([String: [Position]].self, from: ByteSlice(value))
        else { return }
        tenants = saved
    }

    public static func settingName(of job: String) -> String {
        InternalSetting.restorePositionsPrefix + job
    }

    public func settingValue() throws -> String {
        String(decoding: try BackupJSON.encode(tenants).array, as: UTF8.self)
    }
}
