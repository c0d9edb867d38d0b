internal import MartletEnvironment
internal import MartletModel

/// Removes the unreferenced bytes from a `records-` file, with holes or by rewriting it (docs/design/journal.md).
///
/// A rewritten file is a sparse copy with the same offsets, so references and concurrent readers are
/// valid for both versions. In place of the journal's header, which no reader needs, it begins with:
///
///     MRTLRECS · bytes copied: UInt64
struct ExtentCleaner<Storage: Disk> {
    let disk: Storage
    let policy: ExtentPolicy
    let path: String

    /// A path that the journal's recovery deletes.
    let temporaryPath: String

    private static var magic: ByteSlice { "MRTLRECS" }
    private static var headerBytes: Int { 16 }

    enum Outcome {
        case complete

        /// A failed read or a lack of space has left some of the garbage.
        case incomplete

        /// These gaps are left for another call, so that flushes need not wait for all of them.
        case interrupted(rest: [Range<Int>])

        /// Nothing was changed, because consumers are being sent bytes of the file.
        case inUse

        fileprivate init(isComplete: Bool) { self = isComplete ? .complete : .incomplete }
    }

    /// Neither holes nor the rename are synced, because the next start finds the same garbage again.
    func clean(_ garbage: ExtentLedger.Garbage) throws(DiskError) -> Outcome {
        let file = try disk.open(path, .reopen)
        defer { disk.close(file) }
        let size = try disk.size(of: file)
        let copiedBytes = policy.holesFreeSpace ? nil : copiedBytes(in: file)
        guard copiedBytes != garbage.liveBytes else { return .complete }
        let needsRewrite =
            !policy.holesFreeSpace
            && CleaningPolicy.isWorthRewriting(
                liveBytes: garbage.liveBytes,
                of: copiedBytes ?? size
            )
        if needsRewrite, try rewrite(file, of: size, keeping: garbage) { return .complete }
        let body = (copiedBytes == nil ? 0 : Self.headerBytes)..<size
        let gaps = garbage.gaps.filter { $0.overlaps(body) }.map { $0.clamped(to: body) }
        let sent =
            garbage.mayBeInUse ? gaps.filter { $0.count > JournalLimits.framingBytesMax } : []
        let use = sent.isEmpty ? .unused : disk.recall(file, ranges: sent)
        guard use == .unused else {
            // A rewrite frees no space while the file is lent, but an erasure must not wait for that.
            let mayRewrite = garbage.isUrgent || garbage.isOverdue && use == .pinned
            if mayRewrite, try rewrite(file, of: size, keeping: garbage) { return .complete }
            return garbage.isUrgent ? .incomplete : .inUse
        }
        var (isComplete, holesLeft) = (!needsRewrite, policy.holesAtOnce)
        for (number, gap) in gaps.enumerated() {
            if isComplete, holesLeft == 0 { return .interrupted(rest: Array(gaps[number...])) }
            if garbage.isExact || gap.count > JournalLimits.framingBytesMax { holesLeft -= 1 }
            switch try punch(gap, in: file, isExact: garbage.isExact) {
            case .punched: break
            case .incomplete: isComplete = false
            case .unsupported:
                guard garbage.isExact else { return .incomplete }
                return Outcome(isComplete: try rewrite(file, of: size, keeping: garbage))
            }
        }
        return Outcome(isComplete: isComplete)
    }

    private enum Hole { case punched, incomplete, unsupported }

    /// Frees the whole blocks of a gap, and zeroes its parts of the blocks at both ends.
    private func punch(_ gap: Range<Int>, in file: FileID, isExact: Bool) throws(DiskError) -> Hole
    {
        let block = policy.blockBytes
        let lower = min((gap.lowerBound + block - 1) / block * block, gap.upperBound)
        let upper = max(gap.upperBound / block * block, lower)
        if lower < upper, try !disk.punchHole(file, in: lower..<upper) { return .unsupported }
        guard isExact || gap.count > JournalLimits.framingBytesMax else { return .punched }
        for edge in [gap.lowerBound..<lower, upper..<gap.upperBound] where !edge.isEmpty {
            // Zeroing writes the block, and each start comes here again.
            guard let bytes = read(edge, of: file) else { return .incomplete }
            guard bytes.contains(where: { $0 != 0 }) else { continue }
            do throws(DiskError) {
                guard try disk.punchHole(file, in: edge) else { return .unsupported }
            } catch .full {
                return .incomplete
            }
        }
        return .punched
    }

    /// Nil unless the file is known to have been rewritten.
    private func copiedBytes(in file: FileID) -> Int? {
        guard let header = read(0..<Self.headerBytes, of: file) else { return nil }
        var reader = ByteReader(ByteSlice(header))
        guard (try? reader.slice(Self.magic.count)) == Self.magic else { return nil }
        return (try? reader.integer(UInt64.self)).map { Int(clamping: $0) }
    }

    /// Returns false, leaving the file as it is, if it is unreadable or there is no space for the copy.
    private func rewrite(
        _ file: FileID,
        of size: Int,
        keeping garbage: ExtentLedger.Garbage
    ) throws(DiskError) -> Bool {
        do throws(DiskError) {
            if try copy(file, of: size, keeping: garbage) {
                try disk.rename(temporaryPath, to: path)
                return true
            }
        } catch .full {
            // Holes may still free some space.
        }
        do throws(DiskError) { try disk.delete(temporaryPath) } catch .notFound { return false }
        return false
    }

    private func copy(
        _ file: FileID,
        of size: Int,
        keeping garbage: ExtentLedger.Garbage
    ) throws(DiskError) -> Bool {
        let target: FileID
        do throws(DiskError) {
            target = try disk.open(temporaryPath, .create)
        } catch .alreadyExists {
            return false
        }
        defer { disk.close(target) }
        try disk.truncate(target, to: size)
        var header = ByteWriter(capacity: Self.headerBytes)
        header.slice(Self.magic)
        header.integer(UInt64(garbage.liveBytes))
        try disk.write(target, at: 0, [header.slice])
        for range in garbage.referenced {
            for start in stride(
                from: range.lowerBound,
                to: range.upperBound,
                by: JournalLimits.rewriteBytes
            ) {
                let end = min(start + JournalLimits.rewriteBytes, range.upperBound)
                guard let bytes = read(start..<end, of: file) else { return false }
                try disk.write(target, at: start, [ByteSlice(bytes)])
            }
        }
        try disk.sync(target)
        return true
    }

    /// Nil after a failed or short read; the scrubber reports damage to referenced bytes.
    private func read(_ range: Range<Int>, of file: FileID) -> [UInt8]? {
        let bytes = try? disk.read(file, at: range.lowerBound, count: range.count)
        return bytes?.count == range.count ? bytes : nil
    }
}
