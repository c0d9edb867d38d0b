internal import MartletEnvironment
public import MartletModel

/// What the key of a manifest says about it.
///
/// Within one history of a partition, later manifests have greater keys.
public struct ManifestName: Sendable, Equatable {
    /// Marks the history that a cluster lost when its disks were rolled back.
    public static let rollbackSuffix = ".before-rollback"

    public var group: GroupID

    /// The writer's cluster ID, which a forced recovery changes.
    public var history: String
    public var generation: UInt64
    var logStart: UInt64

    /// Orders manifests of the same records, as after a change of settings or keys.
    var revision: UInt64
    var isSealed: Bool
}

extension RemoteKeys {
    public func manifests(of group: GroupID) -> String {
        "\(manifests)\(FileNumber.text(group.number))/"
    }

    func manifests(of group: GroupID, in history: String) -> String {
        "\(manifests(of: group))\(history)/"
    }

    /// The object whose age is that of a partition's deletion.
    func deletionMarker(of group: GroupID, in history: String) -> String {
        manifests(of: group, in: history) + "deleted"
    }

    public func key(of name: ManifestName) -> String {
        let numbers = [name.generation, name.logStart, name.revision].map(FileNumber.text)
        return manifests(of: name.group, in: name.history) + numbers.joined(separator: "-")
            + (name.isSealed ? "-sealed" : "-plain")
    }

    /// Nil for any key that `key(of:)` does not produce.
    public func manifestName(_ key: String) -> ManifestName? {
        let path = key.dropFirst(manifests.count).split(separator: "/")
        guard path.count == 3, let group = UInt64(path[0], radix: 16) else { return nil }
        let numbers = path[2].split(separator: "-").compactMap { UInt64($0, radix: 16) }
        guard numbers.count == 3 else { return nil }
        let name = ManifestName(
            group: GroupID(group),
            history: String(path[1]),
            generation: numbers[0],
            logStart: numbers[1],
            revision: numbers[2],
            isSealed: key.hasSuffix("-sealed")
        )
        return self.key(of: name) == key ? name : nil
    }
}
