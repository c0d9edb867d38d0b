internal import MartletClientCore

/// Compares topics with their copies, from what `TopicInspector` has read.
struct TopicComparison {
    /// The selected topics of the source.
    struct Source: Sendable {
        var topics: [String: TopicDescription]
        var starts: [TopicPartition: Int64] = [:]

        /// High watermarks, because acknowledged records can follow an open transaction.
        var ends: [TopicPartition: Int64] = [:]
        var stableEnds: [TopicPartition: Int64] = [:]

        /// The topics whose records do not match their copies', or could not be compared.
        var divergences: [String: MirrorError] = [:]
        var groups: [MirrorReport.Group] = []
        var baseline = GroupBaseline()
        var warnings: [String] = []
    }

    let ledger: TopicLedger
    let positions: [TopicPartition: CopyPosition]

    /// The log start offsets of the copies.
    let starts: [TopicPartition: Int64]

    /// Nil if it could not be read.
    var source: Source?

    /// Adds one topic to a report; `topic` is nil if the target lacks it.
    func add(_ name: String, _ topic: TopicDescription?, to report: inout MirrorReport) throws {
        var copy = MirrorReport.Copy(kind: .topic, name: name, state: .pending)
        var warnings: [String] = []
        do {
            try describe(&copy, topic, &warnings)
        } catch let error as MirrorError {
            (copy.state, copy.problem) = (.blocked, error.description)
        }
        report.copies.append(copy)
        report.warnings += warnings.map { "topic '\(name)': \($0)" }
    }

    private func describe(
        _ copy: inout MirrorReport.Copy,
        _ topic: TopicDescription?,
        _ warnings: inout [String]
    ) throws {
        let original = source?.topics[copy.name]
        guard let topic else {
            if source != nil, original == nil { throw MirrorError.topicMissing }
            return
        }
        let origin: String
        switch try ledger.role(of: topic) {
        case .unrelated: throw MirrorError.topicExists
        case .promoted(let isTranslated):
            (copy.state, copy.isTranslated) = (.promoted, isTranslated)
            copy.lagAfterPromotion = try lag(ofPromoted: topic, behind: original)
            return
        case .copy(let identity, let isTranslated):
            (copy.state, copy.isTranslated, copy.isPromotable) = (.mirrored, isTranslated, true)
            origin = identity
        }
        let isCurrent = original?.identity == origin
        let partitions =
            (isCurrent ? original : topic)?.partitions.sorted { $0.index < $1.index } ?? []
        let statuses = partitions.compactMap { ledger.statuses[$0] }
        copy.positions = partitions.map {
            MirrorReport.Position(
                partition: $0.index,
                copied: positions[$0]?.copied ?? 0,
                sourceEnd: isCurrent ? source?.ends[$0] : ledger.statuses[$0]?.sourceEnd
            )
        }
        copy.recordedAt = isCurrent ? nil : statuses.map(\.time).min()
        copy.problem = statuses.compactMap(\.problem).first
        if statuses.contains(where: { $0.mayLackTombstones == true }) {
            copy.mismatches.append(MirrorError.missedTombstones.description)
        }
        if origin.hasPrefix("backup:") {
            (copy.state, copy.problem) = (.incomplete, "a restore has not finished it")
            return
        }
        if source != nil, !isCurrent {
            throw original == nil ? MirrorError.topicMissing : MirrorError.topicReplaced
        }
        if let status = statuses.first(where: \.hasDiverged) {
            throw MirrorError.diverged(
                status.problem ?? "the source's log was truncated or rewritten"
            )
        }
        guard let source, let original else {
            if let problem = statuses.first(where: { $0.isBlocked == true })?.problem {
                throw MirrorError.blocked(problem)
            }
            return
        }
        if let failure = original.failure { throw MirrorError.blocked(explain(failure)) }
        let settings = TopicSettingsPlan(source: original, isTranslating: copy.isTranslated)
            .compare(with: topic, ledger.notes(of: copy.name))
        copy.mismatches += settings.mismatches
        copy.omittedSettings = settings.omissions
        if topic.partitions.count > partitions.count {
            copy.mismatches.append("the copy has more partitions, so keys would move to others")
        }
        if copy.lag != 0, let silence = silence(of: statuses) { warnings.append(silence) }
        for partition in partitions { try compare(partition, of: original, source, &copy) }
        if let divergence = source.divergences[copy.name] { throw divergence }
    }

    /// The records that the source has received since the promotion; 0 if it cannot be compared.
    private func lag(
        ofPromoted topic: TopicDescription,
        behind original: TopicDescription?
    ) throws -> Int64 {
        guard let copied = try ledger.finalPositions(of: topic), let original else { return 0 }
        return original.partitions.map { (partition) -> Int64 in
            max(0, (source?.ends[partition] ?? 0) - (copied[partition.index] ?? 0))
        }.saturatingSum
    }

    /// A warning, if the last status is too old for a running mirror.
    private func silence(of statuses: [PartitionStatus]) -> String? {
        guard let time = statuses.map(\.time).max(),
            wallTime() - time > MirrorLimits.statusMillisecondsMax
        else { return nil }
        return "no mirror has reported on it for \((wallTime() - time) / 1_000) s"
    }

    private func compare(
        _ partition: TopicPartition,
        of original: TopicDescription,
        _ source: Source,
        _ copy: inout MirrorReport.Copy
    ) throws {
        guard let position = positions[partition], let start = source.starts[partition],
            let end = source.ends[partition]
        else {
            copy.state = .pending
            return
        }
        let copied = position.copied
        if copied > 0, copied < start { throw MirrorError.lost(copied..<start) }
        if copied > end { throw MirrorError.truncated(at: copied) }
        if copied < end, let status = ledger.statuses[partition], status.isBlocked != false,
            let problem = status.problem
        {
            throw MirrorError.blocked(problem)
        }
        if copied < end, copied == source.stableEnds[partition] {
            copy.mismatches.append(
                "an open transaction holds back partition \(partition.index) at offset \(copied)"
            )
        }
        if original.isTrimmed, let first = starts[partition], position.skips(from: start, at: first)
        {
            copy.mismatches.append(
                "partition \(partition.index) of the copy has deleted records that the source still has"
            )
        }
    }
}
