public import MartletKeyspace
internal import MartletModel

/// The positions of some versions of one file, ascending and run-length coded.
///
/// A run is a sequence of consecutive revisions with equal subs, or of consecutive subs in one
/// revision. It takes about three bytes, in memory as on disk.
public struct PositionSet: Sendable, Equatable, Sequence {
    public private(set) var count = 0

    private var start = ChangePosition()

    /// All runs but the last, and the revision at which they end.
    private var encodedRuns: [UInt8] = []
    private var encodedEnd = Revision.zero
    private var lastRun: Run?

    public init() {}

    public var isEmpty: Bool { count == 0 }

    /// The smallest range that contains all positions.
    public var bounds: Range<ChangePosition> { start..<(lastRun?.last.next ?? start) }

    /// Adds a position that follows all others.
    public mutating func append(_ position: ChangePosition) {
        precondition(position >= bounds.upperBound, "positions must ascend")
        guard lastRun?.extend(to: position) == true else { return append(Run(first: position)) }
        count += 1
    }

    private mutating func append(_ run: Run) {
        if let lastRun {
            var writer = ByteWriter(appendingTo: exchange(&encodedRuns, with: []))
            lastRun.encode(after: encodedEnd, into: &writer)
            (encodedRuns, encodedEnd) = (writer.bytes, lastRun.last.revision)
        } else {
            start = run.first
        }
        lastRun = run
        count += run.count
    }

    init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        while !reader.isAtEnd {
            let run = try Run(from: &reader, after: lastRun?.last.revision ?? .zero)
            guard run.first >= bounds.upperBound,
                count + run.count <= ValueFileLimits.versionsPerFileMax
            else { throw .malformed("invalid run of positions") }
            append(run)
        }
    }

    var encoded: ByteSlice {
        var writer = ByteWriter(appendingTo: encodedRuns)
        lastRun?.encode(after: encodedEnd, into: &writer)
        return writer.slice
    }

    public func makeIterator() -> Iterator { Iterator(encoded) }

    /// Decodes one run at a time.
    public struct Iterator: IteratorProtocol {
        private var reader: ByteReader
        private var run = Run(first: ChangePosition())
        private var index = 0

        /// What `next` will return.
        var current: ChangePosition? { index < run.count ? run[index] : nil }

        fileprivate init(_ encoded: ByteSlice) {
            reader = ByteReader(encoded)
            advance()
        }

        public mutating func next() -> ChangePosition? {
            defer { advance() }
            return current
        }

        /// Skips the earlier positions, and returns whether the set contains this one.
        mutating func seek(to position: ChangePosition) -> Bool {
            while let current, current < position { advance() }
            return current == position
        }

        private mutating func advance() {
            index += 1
            guard index == run.count, !reader.isAtEnd else { return }
            guard let next = try? Run(from: &reader, after: run.last.revision) else {
                preconditionFailure("a position set cannot decode its own runs")
            }
            (run, index) = (next, 0)
        }
    }
}

private struct Run: Equatable {
    let first: ChangePosition
    private(set) var count = 1
    private var isWithinRevision = false

    init(first: ChangePosition) { self.first = first }

    init(from reader: inout ByteReader, after base: Revision) throws(DecodeError) {
        first = try reader.position(after: base)
        let length = try reader.number(upTo: 2 * ValueFileLimits.versionsPerFileMax)
        (count, isWithinRevision) = (length >> 1 + 1, length & 1 == 1)
    }

    var last: ChangePosition { self[count - 1] }

    subscript(index: Int) -> ChangePosition {
        let (revision, step) = (first.revision, Int64(index))
        return isWithinRevision
            ? ChangePosition(revision: revision, sub: first.sub + step)
            : ChangePosition(revision: Revision(revision.number + step), sub: first.sub)
    }

    /// Returns false if the position does not continue the run.
    mutating func extend(to position: ChangePosition) -> Bool {
        if count == 1 { isWithinRevision = position == first.next }
        guard position == self[count] else { return false }
        count += 1
        return true
    }

    func encode(after base: Revision, into writer: inout ByteWriter) {
        writer.position(first, after: base)
        writer.varint(UInt64((count - 1) << 1 | (isWithinRevision ? 1 : 0)))
    }
}
