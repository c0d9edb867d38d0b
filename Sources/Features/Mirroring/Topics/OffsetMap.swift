/// Translates a source partition's offsets into those of a copy that was written with transactions.
///
/// It is exact for recent offsets. Older runs are thinned out, and an offset in a dropped run maps to an
/// earlier record, so that a consumer may repeat records but never skips one.
struct OffsetMap: Sendable, Equatable, Codable {
    /// Records with consecutive offsets on both sides.
    struct Run: Sendable, Equatable {
        var source: Int64
        var target: Int64
        var count: Int64
    }

    /// Never empty; both offsets rise.
    private var runs: [Run]

    init(sourceStart: Int64, targetStart: Int64) {
        runs = [Run(source: sourceStart, target: targetStart, count: 0)]
    }

    /// Adds a run that follows all others.
    mutating func append(_ run: Run) {
        let last = runs[runs.count - 1]
        if last.source + last.count == run.source, last.target + last.count == run.target {
            runs[runs.count - 1].count += run.count
            return
        }
        runs.append(run)
        guard runs.count > MirrorLimits.offsetRunsMax else { return }
        // The run whose loss repeats the fewest records, relative to its age.
        let cost = { [runs] (index: Int) -> Double in
            let repeated = runs[index + 1].target - runs[index - 1].target - runs[index - 1].count
            return Double(repeated) / Double(max(1, run.target - runs[index].target))
        }
        if let cheapest = (1..<runs.count - 1).min(by: { cost($0) < cost($1) }) {
            runs.remove(at: cheapest)
        }
    }

    /// The target offset from which a consumer reads every record that follows `offset` on the source.
    func translate(_ offset: Int64) -> Int64 {
        guard let run = runs.last(where: { $0.source <= offset }) else { return runs[0].target }
        return run.target + min(offset - run.source, run.count)
    }

    /// The target offset above which a consumer certainly skips a record that follows `offset`.
    func upperBound(_ offset: Int64) -> Int64 {
        guard let run = runs.first(where: { $0.count > 0 && offset < $0.source + $0.count }) else {
            return .max
        }
        return run.target + max(0, offset - run.source)
    }

    init(from decoder: any Decoder) throws {
        let rows = try [[Int64]](from: decoder)
        guard (1...MirrorLimits.offsetRunsMax).contains(rows.count),
            rows.allSatisfy({ $0.count == 3 && $0.allSatisfy(\.isPosition) })
        else { throw MirrorError.blocked("invalid offset map") }
        runs = rows.map { Run(source: $0[0], target: $0[1], count: $0[2]) }
    }

    func encode(to encoder: any Encoder) throws {
        try runs.map { [$0.source, $0.target, $0.count] }.encode(to: encoder)
    }
}

/// How far a partition is copied.
struct CopyPosition: Sendable, Equatable {
    /// The source offset before which everything is on the target.
    var copied: Int64

    /// Nil if offsets are preserved.
    var map: OffsetMap?

    /// The last copied record, if offsets are translated; otherwise the copy itself has it.
    var lastRecord: RecordFingerprint?

    /// Whether starting at `position` on the target skips records that follow `offset` on the source.
    func skips(from offset: Int64, at position: Int64) -> Bool {
        position > map?.upperBound(offset) ?? offset
    }

    /// The offset to commit on the target, which is never past the copied records.
    func translate(_ offset: Int64) -> Int64 {
        let reached = min(offset, copied)
        return map?.translate(reached) ?? reached
    }
}
