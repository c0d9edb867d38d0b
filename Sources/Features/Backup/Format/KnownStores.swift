/// The identities that a cluster has given its backup stores, by location.
public struct KnownStores: Sendable {
    /// The hidden cluster setting: entries `LOCATION-DIGEST:ID`, separated by commas, oldest first.
    public static let setting = "backup.store.ids"
    private static let locationsMax = 16

    private let entries: [String]

    public init(_ settings: [String: String]) {
        entries = (settings[Self.setting] ?? "").split(separator: ",").map(String.init)
    }

    public func identity(of repository: BackupRepository) -> String? {
        let prefix = repository.locationDigest + ":"
        return entries.first { $0.hasPrefix(prefix) }.map { String($0.dropFirst(prefix.count)) }
    }

    /// The setting's value with one more location.
    public func adding(_ id: String, for repository: BackupRepository) -> String {
        (entries.suffix(Self.locationsMax - 1) + ["\(repository.locationDigest):\(id)"]).joined(
            separator: ","
        )
    }
}
