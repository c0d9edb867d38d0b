public import MartletKeyspace
public import MartletModel

/// The bytes of a clock reading in the log, and of a timeline in a replica's snapshot.
///
///     reading    term · offset · revision · first seen · last seen
///     timeline   term · offset, then (revision · start · end) to the end of the chunk
///
/// Every number is eight bytes, little-endian.
public enum TimelineCodec {
    /// Keeps sums and differences of times from overflowing.
    private static let offsetMax: UInt64 = 1 << 60

    public static func encode(_ reading: ClockReading) -> ByteSlice {
        var writer = ByteWriter()
        encode(reading.clock, into: &writer)
        writer.integer(reading.revision.number)
        writer.integer(reading.seen.lowerBound)
        writer.integer(reading.seen.upperBound)
        return writer.slice
    }

    public static func reading(from body: ByteSlice) throws(DecodeError) -> ClockReading {
        var reader = ByteReader(body)
        let (clock, span) = (try clock(from: &reader), try span(from: &reader))
        return ClockReading(clock: clock, revision: span.revision, seen: span.start...span.end)
    }

    /// Writes nothing for a timeline that has had no reading.
    public static func encode(_ timeline: RevisionTimeline, into writer: inout ByteWriter) {
        guard let clock = timeline.clock else { return }
        encode(clock, into: &writer)
        for span in timeline.spans {
            writer.integer(span.revision.number)
            writer.integer(span.start)
            writer.integer(span.end)
        }
    }

    public static func timeline(
        from reader: inout ByteReader
    ) throws(DecodeError) -> RevisionTimeline {
        let clock = try clock(from: &reader)
        var spans: [RevisionTimeline.Span] = []
        while !reader.isAtEnd { spans.append(try span(from: &reader)) }
        return RevisionTimeline(clock: clock, spans: spans)
    }

    private static func encode(_ clock: RevisionTimeline.Clock, into writer: inout ByteWriter) {
        writer.integer(clock.term.number)
        writer.integer(clock.offset)
    }

    private static func clock(
        from reader: inout ByteReader
    ) throws(DecodeError) -> RevisionTimeline.Clock {
        let (term, offset) = (Term(try reader.integer()), try reader.integer(Int64.self))
        guard offset.magnitude <= offsetMax else { throw .malformed("invalid clock offset") }
        return RevisionTimeline.Clock(term: term, offset: offset)
    }

    private static func span(
        from reader: inout ByteReader
    ) throws(DecodeError) -> RevisionTimeline.Span {
        let revision = Revision(try reader.integer())
        let (start, end) = (try reader.integer(Int64.self), try reader.integer(Int64.self))
        guard start <= end, end.magnitude <= 2 * offsetMax else {
            throw .malformed("invalid time span")
        }
        return RevisionTimeline.Span(revision: revision, start: start, end: end)
    }
}
