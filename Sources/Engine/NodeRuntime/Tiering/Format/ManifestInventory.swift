internal import MartletEnvironment
public import MartletModel

/// The manifests of one partition that must exist, by which an incomplete listing is recognized.
///
/// It is written after the manifests that it names. It may lack one, because releases before feature
/// level 14 do not maintain it. docs/design/tiering.md has the layout.
public struct ManifestInventory: Sendable, Equatable {
    private static let magic: ByteSlice = "MRTLINVT"
    private static let format: UInt32 = 1

    public var names: [ManifestName]

    init(_ names: [ManifestName]) { self.names = names }

    public init(decoding bytes: ByteSlice, _ keys: RemoteKeys) throws(DecodeError) {
        var reader = ByteReader(bytes)
        guard try reader.slice(8) == Self.magic, try reader.integer(UInt32.self) == Self.format
        else { throw .malformed("not an inventory of format \(Self.format)") }
        names = []
        for _ in 0..<(try reader.integer(UInt32.self)) {
            let key = keys.manifests + (try reader.lengthPrefixed().text)
            guard let name = keys.manifestName(key) else { throw .malformed("invalid name") }
            names.append(name)
        }
        let checksum = CRC32C.of(bytes[0..<reader.position])
        guard try reader.integer(UInt32.self) == checksum, reader.isAtEnd else {
            throw .malformed("checksum mismatch")
        }
    }

    func encoded(_ keys: RemoteKeys) -> ByteSlice {
        var writer = ByteWriter()
        writer.slice(Self.magic)
        writer.integer(Self.format)
        writer.integer(UInt32(names.count))
        for name in names {
            writer.lengthPrefixed(
                ByteSlice(String(keys.key(of: name).dropFirst(keys.manifests.count)))
            )
        }
        writer.integer(CRC32C.of(writer.slice))
        return writer.slice
    }
}

extension ManifestName {
    /// What it means that a manifest of an inventory does not exist.
    public enum Absence: Sendable {
        /// Its history has a later manifest.
        case replaced

        /// It belongs to the current history, which cannot be released.
        case missing

        /// It is missing unless its history has a release marker.
        case missingUnlessReleased
    }

    /// Judges this manifest's absence by the manifests that exist.
    public func absence(among existing: [ManifestName], currentHistory: String?) -> Absence {
        let hasSuccessor = existing.contains { (other: ManifestName) -> Bool in
            guard other.group == group, other.history == history else { return false }
            return (other.generation, other.logStart, other.revision)
                >= (generation, logStart, revision)
        }
        // Each rollback adds a manifest to its history, and replaces none.
        if hasSuccessor, !history.hasSuffix(Self.rollbackSuffix) { return .replaced }
        return history == currentHistory ? .missing : .missingUnlessReleased
    }
}

extension RemoteKeys {
    public var inventories: String { "tiered/\(namespace)/inventories/" }

    /// The object by which `object-store release` declares that a history's manifests may be absent.
    public func releaseMarker(of history: String) -> String {
        "tiered/\(namespace)/released/\(history)"
    }

    func inventory(of group: GroupID) -> String { inventories + FileNumber.text(group.number) }
}
