public import MartletModel

/// A change of a partition's ``RemoteLog``, which its leader proposes.
public enum RemoteLogCommand: Sendable, Equatable {
    /// The most segments in a `replace` that nodes below `FeatureLevel.safeDefaults` can decode.
    ///
    /// From that level on it may replace a whole list, which takes up to 9 MB.
    public static let olderReplacementsMax = 4_096

    /// Ends every generation up to this one, so that their unfinished uploads become garbage.
    case fence(generation: UInt64)

    /// Adds a verified upload of the records from `from` on.
    ///
    /// `tombstonesEnd` is that of the local segments from which they were read.
    case append(RemoteSegment, from: Offset, tombstonesEnd: Offset)

    /// Replaces the segments that end after `from`, up to the end of the last new one.
    ///
    /// `compaction` is nil if segments were only merged.
    case replace([RemoteSegment], from: Offset, compaction: Compaction?)

    /// Lets replicas delete their copies of the records before the end of a remote segment.
    case trimLocal(before: Offset)

    /// Drops all remote segments; records that are only there are deleted.
    case discard(generation: UInt64)

    /// The first byte; the numbers are on disk.
    private enum Kind: UInt8 {
        case fence = 1
        case append = 2
        case replace = 3
        case trimLocal = 4
        case discard = 5
    }

    public var encoded: ByteSlice {
        var writer = ByteWriter()
        switch self {
        case .fence(let generation):
            writer.byte(Kind.fence.rawValue)
            writer.integer(generation)
        case .append(let segment, let from, let tombstonesEnd):
            writer.byte(Kind.append.rawValue)
            segment.encode(into: &writer)
            writer.integer(from.number)
            writer.integer(tombstonesEnd.number)
        case .replace(let segments, let from, let compaction):
            writer.byte(Kind.replace.rawValue)
            writer.integer(from.number)
            writer.integer(compaction?.end.number ?? -1)
            writer.integer(compaction?.tombstonesEnd.number ?? -1)
            for segment in segments { segment.encode(into: &writer) }
        case .trimLocal(let offset):
            writer.byte(Kind.trimLocal.rawValue)
            writer.integer(offset.number)
        case .discard(let generation):
            writer.byte(Kind.discard.rawValue)
            writer.integer(generation)
        }
        return writer.slice
    }

    public init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        let number = try reader.byte()
        guard let kind = Kind(rawValue: number) else {
            throw .malformed("unknown remote log command \(number)")
        }
        switch kind {
        case .fence: self = .fence(generation: try reader.integer())
        case .append:
            self = .append(
                try RemoteSegment(&reader),
                from: Offset(try reader.integer()),
                tombstonesEnd: Offset(try reader.integer())
            )
        case .replace:
            let from = Offset(try reader.integer())
            let compaction = Compaction(
                end: Offset(try reader.integer()),
                tombstonesEnd: Offset(try reader.integer())
            )
            var segments: [RemoteSegment] = []
            while !reader.isAtEnd, segments.count < RemoteLog.segmentsMax {
                segments.append(try RemoteSegment(&reader))
            }
            self = .replace(
                segments,
                from: from,
                compaction: compaction.end < .zero ? nil : compaction
            )
        case .trimLocal: self = .trimLocal(before: Offset(try reader.integer()))
        case .discard: self = .discard(generation: try reader.integer())
        }
        guard reader.isAtEnd else { throw .malformed("trailing bytes after a remote log command") }
    }
}
