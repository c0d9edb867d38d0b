internal import MartletModel
internal import MartletNodeRuntime

/// A peer message of the cache.
///
///     0xf1 · kind + 8 × shard: UInt8 · link, epoch or flag: varint · an epoch, a segment or both
///
/// A notice ends with its sender's epoch, which 0.2.0 neither sends nor reads.
/// A link's messages are a number and a `Batch`, or that number and a `BatchResult`.
enum CacheMessage: PeerMessage, Equatable, Sendable {
    static let kind = PeerMessageKind.cache

    enum Notice: Equatable, Sendable {
        /// A new owner asks for a `released` message.
        case releaseWanted

        /// The sender has given up every partition that it does not own in this epoch.
        case released(epoch: UInt64)

        /// The sender is a member that cannot renew its lease, and asks to be removed.
        case leaseLost

        /// A node that is about to join or leave asks for an `EarlyFlush`, and for its turn.
        case flushWanted

        /// The sender's `EarlyFlush` has finished, and it takes part in no handover.
        case flushed
    }

    /// `shard` is the one that opened the link. The target accepts it with a heartbeat.
    case link(UInt64, LinkSignal, shard: UInt8, isFromOrigin: Bool)
    case notice(Notice, senderEpoch: UInt64?)

    /// A segment of the `KeyHandover` to the tenures that began in this epoch.
    case keys(epoch: UInt64, ReliableStream.Segment)

    init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        try reader.skip(1)
        let (kind, number) = try (reader.byte(), reader.varint())
        let shard = kind >> 3
        func notice(_ notice: Notice) throws(DecodeError) -> CacheMessage {
            .notice(notice, senderEpoch: reader.isAtEnd ? nil : try reader.varint())
        }
        switch kind & 7 {
        case 0 where number <= 1: self = try notice(number == 0 ? .flushWanted : .flushed)
        case 0 where number == 2:
            self = try .keys(epoch: reader.varint(), ReliableStream.Segment(from: &reader))
        case 1: self = .link(number, .open, shard: shard, isFromOrigin: true)
        case 2, 3:
            let segment = try ReliableStream.Segment(from: &reader)
            self = .link(number, .segment(segment), shard: shard, isFromOrigin: kind & 7 == 2)
        case 4: self = .link(number, .close(), shard: shard, isFromOrigin: false)
        case 5: self = try notice(.releaseWanted)
        case 6: self = try notice(.released(epoch: number))
        case 7: self = try notice(.leaseLost)
        default: throw .malformed("unknown cache note")
        }
    }

    var encoded: ByteSlice {
        let (kind, number, epoch, segment): (UInt8, UInt64, UInt64?, ReliableStream.Segment?) =
            switch self {
            case .link(let id, let signal, let shard, let isFromOrigin):
                switch signal {
                case .open: (1 | shard << 3, id, nil, nil)
                case .segment(let segment, _):
                    ((isFromOrigin ? 2 : 3) | shard << 3, id, nil, segment)
                case .accept: (3 | shard << 3, id, nil, .empty)
                case .refuse, .close: (4 | shard << 3, id, nil, nil)
                }
            case .notice(.releaseWanted, let epoch): (5, 0, epoch, nil)
            case .notice(.released(let released), let epoch): (6, released, epoch, nil)
            case .notice(.leaseLost, let epoch): (7, 0, epoch, nil)
            case .notice(.flushWanted, let epoch): (0, 0, epoch, nil)
            case .notice(.flushed, let epoch): (0, 1, epoch, nil)
            case .keys(let epoch, let segment): (0, 2, epoch, segment)
            }
        var writer = ByteWriter(capacity: 64 + (segment?.payload.count ?? 0))
        writer.byte(Self.kind.rawValue)
        writer.byte(kind)
        writer.varint(number)
        if let epoch { writer.varint(epoch) }
        segment?.write(to: &writer)
        return writer.slice
    }
}
