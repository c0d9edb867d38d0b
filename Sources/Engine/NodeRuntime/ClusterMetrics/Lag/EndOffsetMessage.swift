public import MartletGroups
public import MartletModel
internal import MartletStreams

/// A peer note with which a scrape learns the end offsets of partitions that other nodes lead.
///
///     request: 0xec · 1 · scrape · group…
///     answer:  0xec · 2 · scrape · examined · (group · offset)…
///
/// All numbers are varints.
public enum EndOffsetMessage: PeerMessage, Sendable, Equatable {
    public static let kind = PeerMessageKind.endOffsets

    public struct Entry: Sendable, Equatable {
        var group: GroupID
        var offset: Int64
    }

    case request(scrape: UInt64, [GroupID])

    /// Of the `examined` partitions, those that the sender leads; each of its shards answers separately.
    case answer(scrape: UInt64, examined: Int, [Entry])

    private enum Kind: UInt8 {
        case request = 1
        case answer = 2
    }

    /// The answer for the partitions of a request that belong to `shard`.
    public init(answering scrape: UInt64, for groups: [GroupID], on shard: Shard) {
        let entries = groups.compactMap { group -> Entry? in
            guard shard.servingTerm(group) != nil else { return nil }
            return shard.partition(group).map {
                Entry(group: group, offset: $0.highWatermark.number)
            }
        }
        self = .answer(scrape: scrape, examined: groups.count, entries)
    }

    public init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        guard try reader.byte() == Self.kind.rawValue,
            let kind = Kind(rawValue: try reader.byte())
        else { throw .malformed("unknown end offset note") }
        let scrape = try reader.varint()
        switch kind {
        case .request:
            var groups: [GroupID] = []
            while !reader.isAtEnd, groups.count < ClusterMetricLimits.endOffsetsPerNoteMax {
                groups.append(GroupID(try reader.varint()))
            }
            self = .request(scrape: scrape, groups)
        case .answer:
            let examined = Int(clamping: try reader.varint())
            guard examined <= ClusterMetricLimits.endOffsetsPerNoteMax else {
                throw .malformed("an answer for too many partitions")
            }
            var entries: [Entry] = []
            while !reader.isAtEnd, entries.count < examined {
                let group = GroupID(try reader.varint())
                entries.append(Entry(group: group, offset: Int64(clamping: try reader.varint())))
            }
            self = .answer(scrape: scrape, examined: examined, entries)
        }
        guard reader.isAtEnd else { throw .malformed("too many partitions in an end offset note") }
    }

    public var encoded: ByteSlice {
        var writer = ByteWriter()
        writer.byte(Self.kind.rawValue)
        switch self {
        case .request(let scrape, let groups):
            writer.byte(Kind.request.rawValue)
            writer.varint(scrape)
            for group in groups { writer.varint(group.number) }
        case .answer(let scrape, let examined, let entries):
            writer.byte(Kind.answer.rawValue)
            writer.varint(scrape)
            writer.varint(UInt64(examined))
            for entry in entries {
                writer.varint(entry.group.number)
                writer.varint(UInt64(clamping: entry.offset))
            }
        }
        return writer.slice
    }
}
