internal import MartletModel
internal import MartletStorage

/// Collects copies of ranges of offsets, each part from the first source that has it.
///
/// Sources may be damaged in overlapping places, so a range is given up only as far as all lack it.
struct CopySearch {
    enum Source: Equatable {
        case memory
        case peer(NodeID)
        case objectStore
    }

    private(set) var copies: [RecordCopy] = []
    private(set) var byteCount = 0

    /// The ranges that every source lacks.
    private(set) var lost: [Range<Offset>] = []

    /// Whether a range was passed over that a source which did not answer may have.
    private(set) var isInconclusive = false

    private var wanted: ArraySlice<Range<Offset>>
    private var sources: [Source]

    /// The number of sources that lack the start of the first wanted range.
    private var askedCount = 0

    /// The first offset that one of them may have.
    private var absentEnd = Offset(.max)
    private var hasSilentSource = false

    /// `wanted` must be in order, and none of its ranges empty.
    init(for wanted: [Range<Offset>], in sources: [Source]) {
        precondition(sources.first == .memory, "there must be a source that always answers")
        self.wanted = wanted[...]
        self.sources = sources
    }

    /// What to ask next; nil when every range has been looked for.
    var request: (source: Source, offsets: Range<Offset>)? {
        wanted.first.map { (sources[askedCount], $0) }
    }

    var hasGaps: Bool { isInconclusive || !lost.isEmpty }

    /// Takes the answer to `request`; a source that cannot tell is not asked again.
    mutating func receive(_ answer: CopyAnswer) {
        guard let range = wanted.first else { preconditionFailure("nothing was asked") }
        switch answer {
        case .copy(let copy)
        where copy.offsets.lowerBound == range.lowerBound
            && copy.offsets.upperBound <= range.upperBound:
            copies.append(copy)
            byteCount += copy.byteCount
            return advance(to: copy.offsets.upperBound)
        case .absent(let end) where end > range.lowerBound:
            absentEnd = min(absentEnd, end)
            askedCount += 1
        case .copy, .absent, .unknown:
            sources.remove(at: askedCount)
            hasSilentSource = true
        }
        guard askedCount == sources.count else { return }
        let end = min(absentEnd, range.upperBound)
        if hasSilentSource {
            isInconclusive = true
        } else {
            lost.appendMerging(range.lowerBound..<end)
        }
        advance(to: end)
    }

    private mutating func advance(to offset: Offset) {
        (askedCount, absentEnd) = (0, Offset(.max))
        let range = wanted[wanted.startIndex]
        if offset < range.upperBound {
            wanted[wanted.startIndex] = offset..<range.upperBound
        } else {
            wanted.removeFirst()
        }
    }
}
