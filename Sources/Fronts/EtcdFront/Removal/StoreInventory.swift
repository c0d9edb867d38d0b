public import MartletBytes
public import MartletController
public import MartletSessions

/// Looks into this node's object stores, and calls `reply` once, on any thread, within a few seconds.
public typealias StoreInspector =
    @Sendable (
        _ request: StoreInventoryRequest,
        _ image: MetadataImage,
        _ reply: @escaping @Sendable (StoreInventory) -> Void
    ) -> Void

/// Asks a member about its object stores before a removal (ADR 91).
public enum StoreInventoryRequest: UInt8, PeerRequest, Sendable {
    /// What it has in directories, any of which may be on its own disk.
    case held = 0

    /// What it can read in the store for tiered records.
    case tiered = 1

    /// Which backups it can read.
    case backups = 2

    /// Whether it has a store that the cluster has backed up to.
    case backupStore = 3

    public typealias Response = StoreInventory
    public static let kind = PeerMessageKind.storeInventory

    public init(from reader: inout ByteReader) throws(DecodeError) {
        guard let request = Self(rawValue: try reader.byte()) else {
            throw .malformed("unknown store inventory request")
        }
        self = request
    }

    public func write(to writer: inout ByteWriter) { writer.byte(rawValue) }
}

/// What a member found in its object stores.
public struct StoreInventory: PeerPayload, Sendable, Equatable {
    /// Something that a store can have; the raw values are on the wire.
    public enum Content: UInt8, Sendable {
        /// The cluster's tiered records.
        case tiered = 0

        /// Tiered objects in the data directory that the node's current store needs and lacks.
        case uncopiedTiered = 1
        case backupStore = 2
    }

    /// The most backups that are compared, which keeps a note small; the newest ones count.
    public static let backupsMax = 10_000
    private static let textBytesMax = 8_192

    public var contents: [Content] = []
    public var backups: [String] = []

    /// Why the inventory is incomplete; empty if it is complete.
    public var problem = ""

    public init() {}

    public init(from reader: inout ByteReader) throws(DecodeError) {
        contents = try reader.lengthPrefixed(limit: 256).array.compactMap(Content.init)
        problem = try reader.lengthPrefixed(limit: Self.textBytesMax).text
        while !reader.isAtEnd, backups.count < Self.backupsMax {
            backups.append(try reader.lengthPrefixed(limit: Self.textBytesMax).text)
        }
    }

    public func write(to writer: inout ByteWriter) {
        writer.lengthPrefixed(ByteSlice(contents.map(\.rawValue)))
        for text in [problem] + backups { writer.lengthPrefixed(ByteSlice(text)) }
    }
}
