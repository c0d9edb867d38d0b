public import MartletModel

/// When a partition's records were appended, by its leaders' clocks and not by their producers'.
///
/// The log has one `ClockOffset` per term, which turns the group time of later entries into wall time.
/// Each second with an append starts a span. To bound their number, old spans are merged within round
/// intervals, so that all partitions stay exact at the same instants (docs/design/backups.md).
public struct AppendTimeline: Sendable, Equatable {
    /// The records from the previous span's end to `end` were appended in the seconds `first...last`.
    ///
    /// Seconds count from 1970. A `first` of zero means that the records' age is unknown.
    public struct Span: Sendable, Equatable {
        public var first: UInt32
        public var last: UInt32
        public var end: Offset

        public init(first: UInt32, last: UInt32, end: Offset) {
            self.first = first
            self.last = last
            self.end = end
        }
    }

    /// At this many spans the older ones are merged, which leaves at most `spansKeptMax`.
    static let spansMax = 512
    private static let spansKeptMax = 448

    /// Spans up to each age are merged within intervals of that length, and older ones within days.
    private static let resolutions: [(age: UInt32, interval: UInt32)] = [
        (60, 1), (600, 10), (7_200, 60), (43_200, 600), (259_200, 3_600),
    ]

    public private(set) var clock: ClockOffset?

    /// The newest span is apart, so that a copy of the partition shares the others for a second.
    private var older: [Span] = []
    private var newest: Span?

    public init() {}

    /// In the order of both offsets and times.
    public var spans: [Span] { older + (newest.map { [$0] } ?? []) }

    /// The records from this offset on are in no span yet.
    public var datedEnd: Offset { newest?.end ?? .zero }

    /// Adopts a leader's clock; the records before `end` that no clock has dated are at least this old.
    mutating func set(_ clock: ClockOffset, at time: GroupTime, logEnd end: Offset) {
        self.clock = clock
        guard end > datedEnd else { return }
        add(Span(first: newest?.last ?? 0, last: second(of: time, by: clock), end: end))
    }

    /// Dates the records before `end`, unless their leader has not logged its clock yet.
    ///
    /// Imported records were committed elsewhere, at unknown times.
    mutating func note(end: Offset, epoch: LeaderEpoch, at time: GroupTime, isImport: Bool) {
        guard let clock, clock.epoch == epoch, end > datedEnd else { return }
        let now = second(of: time, by: clock)
        if isImport {
            (older, newest) = ([], Span(first: 0, last: now, end: end))
        } else if newest?.last == now {
            newest?.end = end
        } else {
            add(Span(first: now, last: now, end: end))
        }
    }

    /// A clock that is set back does not reorder the spans.
    private func second(of time: GroupTime, by clock: ClockOffset) -> UInt32 {
        max(UInt32(clamping: (time.number &+ clock.milliseconds) / 1_000), newest?.last ?? 1)
    }

    private mutating func add(_ span: Span) {
        if let previous = exchange(&newest, with: span) { older.append(previous) }
        guard older.count >= Self.spansMax - 1 else { return }
        var merged: [Span] = []
        for next in older {
            let age = span.last - next.last
            let interval = Self.resolutions.first { age < $0.age }?.interval ?? 86_400
            if let previous = merged.last, previous.first / interval == next.last / interval {
                merged[merged.count - 1] = Span(
                    first: previous.first,
                    last: next.last,
                    end: next.end
                )
            } else {
                merged.append(next)
            }
        }
        older = merged.suffix(Self.spansKeptMax - 1)
        older[0].first = merged[0].first
    }
}

/// A leader's wall clock minus the group time, which holds for its term.
public struct ClockOffset: Sendable, Equatable {
    public var epoch: LeaderEpoch
    public var milliseconds: Int64

    public init(epoch: LeaderEpoch, milliseconds: Int64) {
        self.epoch = epoch
        self.milliseconds = milliseconds
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(epoch: LeaderEpoch(try reader.integer()), milliseconds: try reader.integer())
    }

    public func write(to writer: inout ByteWriter) {
        writer.integer(epoch.number)
        writer.integer(milliseconds)
    }
}

extension [AppendTimeline.Span] {
    /// Reads spans up to the end of the input.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = []
        var (second, end) = (UInt64(0), UInt64(0))
        while !reader.isAtEnd {
            let (gap, length, size) = try (reader.varint(), reader.varint(), reader.varint())
            let secondsLeft = UInt64(UInt32.max) - second
            guard gap <= secondsLeft, length <= secondsLeft - gap, size > 0,
                size <= UInt64(Int64.max) - end, count <= AppendTimeline.spansMax
            else { throw .malformed("a span of a partition's timeline is out of range") }
            (second, end) = (second + gap + length, end + size)
            let (first, last) = (UInt32(second - length), UInt32(second))
            append(AppendTimeline.Span(first: first, last: last, end: Offset(Int64(end))))
        }
    }

    /// Each span is three varints: the seconds since the previous one, its seconds, and its offsets.
    public func write(to writer: inout ByteWriter) {
        var previous = AppendTimeline.Span(first: 0, last: 0, end: .zero)
        for span in self {
            writer.varints(UInt64(span.first - previous.last), UInt64(span.last - span.first))
            writer.varint(UInt64(span.end - previous.end))
            previous = span
        }
    }
}

extension AppendTimeline {
    init(from reader: inout ByteReader, logEnd: Offset) throws(DecodeError) {
        clock = try ClockOffset(from: &reader)
        older = try [Span](from: &reader)
        newest = older.popLast()
        guard datedEnd <= logEnd else { throw .malformed("a timeline after the log end") }
    }
}

extension Partition {
    /// Applies a leader's clock; it is void in another term, whose group time has another origin.
    public mutating func apply(_ clock: ClockOffset, epoch: LeaderEpoch, at time: GroupTime) {
        advance(to: time)
        if clock.epoch == epoch { timeline.set(clock, at: time, logEnd: highWatermark) }
    }

    /// Dates what the last command has appended.
    public mutating func dateRecords(epoch: LeaderEpoch, at time: GroupTime, isImport: Bool) {
        timeline.note(end: highWatermark, epoch: epoch, at: time, isImport: isImport)
    }
}
