public import MartletModel

/// A leader's reading of its wall clock, which dates the writes of its term.
public struct ClockReading: Sendable, Equatable {
    public var clock: RevisionTimeline.Clock

    /// The revision before the writes that had no valid clock.
    public var revision: Revision

    /// The wall-clock times between which the leader saw that revision as current.
    public var seen: ClosedRange<Int64>

    public init(clock: RevisionTimeline.Clock, revision: Revision, seen: ClosedRange<Int64>) {
        self.clock = clock
        self.revision = revision
        self.seen = seen
    }
}

/// When a keyspace's revisions were written, in milliseconds since 1970 (docs/design/keyspace.md).
///
/// Within a term, group time advances as the leader's clock does, so one offset dates all its writes.
public struct RevisionTimeline: Sendable, Equatable {
    public struct Clock: Sendable, Equatable {
        public var term: Term

        /// Wall-clock time minus group time.
        public var offset: Int64

        public init(term: Term, offset: Int64) {
            self.term = term
            self.offset = offset
        }
    }

    /// The revisions after the previous span's, up to `revision`, were written from `start` to `end`.
    public struct Span: Sendable, Equatable {
        public var revision: Revision
        public var start: Int64
        public var end: Int64

        public init(revision: Revision, start: Int64, end: Int64) {
            self.revision = revision
            self.start = start
            self.end = end
        }
    }

    /// Nil until the first reading.
    public private(set) var clock: Clock?

    /// Revisions increase, and times never decrease; the first span dates only its own revision.
    public private(set) var spans: [Span]

    public init(clock: Clock? = nil, spans: [Span] = []) {
        self.clock = clock
        self.spans = spans
    }

    /// How far a time of this age may be rounded down.
    static func precision(atAge age: Int64) -> Int64 {
        max(KeyspaceLimits.timePrecisionMilliseconds, age / KeyspaceLimits.agePerTimePrecision)
    }

    /// Dates a write, unless its term has had no reading yet.
    mutating func add(_ revision: Revision, at time: GroupTime, in term: Term) {
        guard let clock, clock.term == term, let last = spans.last else { return }
        let now = max(last.end, time.number + clock.offset)
        if now - last.start < KeyspaceLimits.timeSpanMilliseconds {
            spans[spans.count - 1] = Span(revision: revision, start: last.start, end: now)
        } else {
            append(revision, from: now, to: now)
        }
    }

    /// Takes a new clock, and dates the revisions after the reading's, up to `current`.
    mutating func apply(_ reading: ClockReading, at time: GroupTime, current: Revision) {
        clock = reading.clock
        // If the clock went back, the times that it will repeat are ambiguous.
        let horizon = reading.seen.upperBound + KeyspaceLimits.timePrecisionMilliseconds
        spans.removeAll { $0.revision > reading.revision || $0.end > horizon }
        append(reading.revision, from: 0, to: reading.seen.lowerBound)
        append(current, from: reading.seen.upperBound, to: time.number + reading.clock.offset)
    }

    /// Drops the spans of compacted revisions, except the last of them.
    mutating func compact(to revision: Revision) {
        spans.removeFirst(max(0, firstIndex { $0.revision >= revision } - 1))
    }

    /// The last revision that was written before `time`.
    func revision(at time: Int64, now: Int64, current: Revision) -> DatedRevision {
        let index = firstIndex { $0.end >= time }
        let next = index < spans.count ? spans[index] : nil
        guard index > 0 else {
            return DatedRevision(undatedThrough: (next?.revision ?? current).number)
        }
        let last = spans[index - 1]
        let rounded = min(time, next?.start ?? (last.revision == current ? time : last.end))
        let isKnown = time - rounded <= Self.precision(atAge: now - time)
        return DatedRevision(
            revision: last.revision.number,
            time: rounded,
            undatedThrough: isKnown ? 0 : (next?.revision ?? current).number
        )
    }

    /// When a revision was written, rounded down; nil if that is unknown.
    func time(of revision: Revision, now: Int64) -> Int64? {
        let index = firstIndex { $0.revision >= revision }
        guard index < spans.count, index > 0 || spans[0].revision == revision else { return nil }
        let span = spans[index]
        return span.end - span.start <= Self.precision(atAge: now - span.end) ? span.start : nil
    }

    private mutating func append(_ revision: Revision, from start: Int64, to end: Int64) {
        guard revision > spans.last?.revision ?? .zero else { return }
        let start = max(start, spans.last?.end ?? 0)
        spans.append(Span(revision: revision, start: start, end: max(start, end)))
        if spans.count > KeyspaceLimits.timeSpansMax { thin(at: max(start, end)) }
    }

    /// Merges neighbours as far as their age allows, and frees at least an eighth of the spans.
    private mutating func thin(at now: Int64) {
        var merged: [Span] = []
        for var span in spans {
            if merged.count > 1, let last = merged.last,
                span.end - last.start <= Self.precision(atAge: now - span.end)
            {
                span.start = merged.removeLast().start
            }
            merged.append(span)
        }
        spans = merged.suffix(KeyspaceLimits.timeSpansMax / 8 * 7)
    }

    /// A binary search, which returns the count if no span matches.
    private func firstIndex(where isLate: (Span) -> Bool) -> Int {
        var (low, high) = (0, spans.count)
        while low < high {
            let middle = (low + high) / 2
            if isLate(spans[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}

extension Keyspace {
    /// Dates the current revision, which the last command wrote in `term`.
    public mutating func dateRevision(in term: Term) { timeline.add(revision, at: time, in: term) }

    /// Applies a reading, unless it was committed in another term than it was taken in.
    public mutating func apply(_ reading: ClockReading, in term: Term) {
        guard reading.clock.term == term, reading.revision <= revision else { return }
        timeline.apply(reading, at: time, current: revision)
    }

    /// Takes the timeline of a replica's snapshot.
    public mutating func restore(_ timeline: RevisionTimeline) throws(KeyspaceError) {
        var last = RevisionTimeline.Span(revision: .zero, start: 0, end: 0)
        for span in timeline.spans {
            guard last.revision < span.revision, span.revision <= revision, last.end <= span.start,
                span.start <= span.end
            else { throw .malformedSnapshot }
            last = span
        }
        self.timeline = timeline
    }
}
