public import MartletController
public import MartletModel

/// The rates that one shard has served in its latest interval, for the control leader.
///
/// It is encoded as its kind and the shard, then each group's ID, written rate and fetched rate.
public struct RateReport: PeerMessage, Sendable, Equatable {
    public static let kind = PeerMessageKind.rates

    /// Keeps a report below a megabyte; a shard with more busy groups leaves out the coldest.
    static let groupsMax = 50_000

    let shard: UInt8
    let rates: [GroupRate]

    public init(shard: ShardID, _ rates: [GroupRate]) {
        self.shard = UInt8(clamping: shard.number)
        self.rates =
            rates.count <= Self.groupsMax
            ? rates : Array(rates.sorted { $0.total > $1.total }.prefix(Self.groupsMax))
    }

    public init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        guard try reader.byte() == Self.kind.rawValue else { throw .malformed("not a rate report") }
        shard = try reader.byte()
        var rates: [GroupRate] = []
        while !reader.isAtEnd {
            guard rates.count < Self.groupsMax else { throw .malformed("too many rates") }
            let (group, written, fetched) = try (reader.varint(), reader.varint(), reader.varint())
            rates.append(
                GroupRate(
                    GroupID(group),
                    written: Int(clamping: written),
                    fetched: Int(clamping: fetched)
                )
            )
        }
        self.rates = rates
    }

    public var encoded: ByteSlice {
        var writer = ByteWriter()
        writer.byte(Self.kind.rawValue)
        writer.byte(shard)
        for rate in rates {
            writer.varints(rate.group.number, UInt64(rate.written))
            writer.varint(UInt64(rate.fetched))
        }
        return writer.slice
    }
}
