public import MartletController
internal import MartletEnvironment
public import MartletModel

/// Keeps a service from issuing an identifier again after its keyspace has lost writes (docs/design/backups.md).
///
/// Each of the service's transactions also writes the key `lineage`. If that names another cluster or
/// tenant, predates a restore, or is not the latest write, the counters may be behind, and the floor rises.
public struct Lineage: Sendable {
    /// Its value is `ORIGIN RESETS FLOOR`.
    public static let key: ByteSlice = "lineage"

    /// The identifiers that are reserved for each history that was abandoned.
    private static let gap: Int64 = 20_000

    /// 2026-01-01; seconds since then fit a schema ID until 2094.
    private static let epochSeconds: Int64 = 1_767_225_600

    /// A tenant's admins can store any number, and JSON clients need one below 2^53.
    private static let floors: Range<Int64> = 0..<1 << 52

    /// New identifiers must be greater; zero while no write was ever lost.
    public private(set) var floor: Int64 = 0

    private let stored: ByteSlice?
    private let origin: String
    private var resets: UInt32

    /// `origin` and `resets` come from the metadata, and `highest` is the greatest identifier in the view.
    init(
        stored entry: KeyValue?,
        isAltered: Bool,
        origin: String,
        resets: UInt32,
        highest: @autoclosure () -> Int64,
        nowSeconds: Int64
    ) {
        (stored, self.origin, self.resets) = (entry?.value, origin, resets)
        var isContinuous = entry == nil && resets == 0
        let fields = entry?.value.screenedText.split(separator: " ", maxSplits: 2) ?? []
        if fields.count == 3, let seen = UInt32(fields[1]), let floor = Int64(fields[2]),
            Self.floors.contains(floor)
        {
            self.floor = floor
            // This node's metadata may be behind that of the last writer.
            isContinuous = fields[0] == origin && seen >= resets
            if isContinuous { self.resets = seen }
        }
        guard isAltered || !isContinuous else { return }
        // The clock separates recoveries in different clusters, and the count those in one.
        let clock = max(0, nowSeconds - Self.epochSeconds)
        // A keyspace that is being replaced sees the same count before and after it is altered.
        let reserved = (Int64(resets) + 1) * Self.gap + (isAltered ? Self.gap / 4 : 0)
        let known = min(max(floor, highest()), Self.floors.upperBound)
        floor =
            reserved + (known + Self.gap / 2 <= clock + reserved ? clock : known + clock % Self.gap)
    }

    /// The transaction with the write of the key, on condition that its value is unchanged.
    public func recorded(in transaction: TxnRequest) -> TxnRequest {
        var result = transaction
        result.compare.append(
            stored.map { Compare(target: .value, key: Self.key, targetUnion: .value($0)) }
                ?? Compare(target: .mod, key: Self.key, targetUnion: .modRevision(0))
        )
        let put = PutRequest(key: Self.key, value: ByteSlice("\(origin) \(resets) \(floor)"))
        result.success.append(RequestOp(request: .requestPut(put)))
        return result
    }
}

/// The view of a service that numbers things with counters.
public protocol CountingView: KeyspaceView {
    /// The entry of `Lineage.key`.
    var lineageEntry: KeyValue? { get }

    /// The revision of the service's own last write, or an upper bound if that is unknown.
    var ownRevision: Int64 { get }
    var highestIdentifier: Int64 { get }
}

extension SystemKeyspace {
    /// Nil until a new cluster has its identity.
    public func lineage(
        of snapshot: ViewSnapshot<some CountingView>,
        in tenant: TenantID
    ) async throws -> Lineage? {
        let view = snapshot.view
        var image = await node.metadata()
        // Metadata from before the cluster had an identity would make its own writes look foreign.
        if view.lineageEntry != nil, image?.identity == nil {
            image = try await node.currentMetadata()
        }
        guard let image, view.lineageEntry != nil || image.identity != nil else { return nil }
        return Lineage(
            stored: view.lineageEntry,
            // An empty keyspace has revision 1.
            isAltered: snapshot.revision > max(view.ownRevision, 1),
            origin: "\(image.identity ?? "")/\(tenant.number)",
            resets: image.identifierResets(of: name, in: tenant),
            highest: view.highestIdentifier,
            nowSeconds: Runtime.wallMilliseconds / 1_000
        )
    }
}
