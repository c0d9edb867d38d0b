public import MartletController
public import MartletModel
public import MartletNodeRuntime

/// Looks into this node's object stores, and calls `reply` once, on any thread, within a few seconds.
public typealias StoreInspector =
    @Sendable (
        _ request: StoreInventoryRequest,
        _ image: MetadataImage,
        _ reply: @escaping @Sendable (StoreInventory) -> Void
    ) -> Void

/// Asks a member about its object stores before a removal (docs/design/membership.md), or before it gets a peer.
public enum StoreInventoryRequest: PeerRequest, Sendable {
    /// What it has in directories, any of which may be on its own disk.
    case held

    /// The same, with the digests of its tiered objects.
    case heldWithDigests

    /// Whether it has the cluster's store for tiered records, with the held objects that are in use.
    case tiered(held: StoreInventory)

    /// Which of the held backups it has in full.
    case backups(held: StoreInventory)

    /// Whether it has a store that the cluster has backed up to.
    case backupStore

    /// What it uses its default store for, which no other node could read; a node asks only itself.
    case defaultStore

    public typealias Response = StoreInventory
    public static let kind = PeerMessageKind.storeInventory

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .held
        case 1: self = .tiered(held: try StoreInventory(from: &reader))
        case 2: self = .backups(held: try StoreInventory(from: &reader))
        case 3: self = .backupStore
        case 4: self = .heldWithDigests
        case 5: self = .defaultStore
        default: throw .malformed("unknown store inventory request")
        }
    }

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .held: writer.byte(0)
        case .tiered(let held):
            writer.byte(1)
            held.write(to: &writer)
        case .backups(let held):
            writer.byte(2)
            held.write(to: &writer)
        case .backupStore: writer.byte(3)
        case .heldWithDigests: writer.byte(4)
        case .defaultStore: writer.byte(5)
        }
    }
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

        /// A copy of tiered objects with the right names and sizes, whose contents are not compared yet.
        case unverifiedTiered = 3

        /// The same for backups.
        case unverifiedBackups = 4
    }

    /// The most backups that are compared, which keeps a note small; the newest ones count.
    public static let backupsMax = 10_000
    static let textBytesMax = 8_192

    public var contents: [Content] = []
    public var tiered = TieredListing()
    public var backups: [String] = []

    /// A random value that the member has just put in its directories; whoever reads it shares one.
    public var probe = ByteSlice.empty

    /// Why the inventory is incomplete; empty if it is complete.
    public var problem = ""

    public init() {}

    public init(from reader: inout ByteReader) throws(DecodeError) {
        contents = try reader.lengthPrefixed(limit: 256).array.compactMap(Content.init)
        tiered = try TieredListing(from: &reader)
        probe = try reader.lengthPrefixed(limit: Self.textBytesMax)
        problem = try reader.lengthPrefixed(limit: Self.textBytesMax).text
        while !reader.isAtEnd, backups.count < Self.backupsMax {
            backups.append(try reader.lengthPrefixed(limit: Self.textBytesMax).text)
        }
    }

    public func write(to writer: inout ByteWriter) {
        writer.lengthPrefixed(ByteSlice(contents.map(\.rawValue)))
        tiered.write(to: &writer)
        writer.lengthPrefixed(probe)
        for text in [problem] + backups { writer.lengthPrefixed(ByteSlice(text)) }
    }
}
