internal import MartletModel
internal import MartletStreams

/// What a leader must know to continue a log; all of it is in the log's last record.
struct LogTail: Equatable {
    private struct Source: Equatable {
        var node: NodeID
        var latest: SubmissionID
    }

    /// The record header that lists each node's latest submission, as `node:boot:number` in hexadecimal.
    private static let sourcesHeader: ByteSlice = "martlet.sources"

    /// The node that has been silent longest comes first.
    private var sources: [Source] = []
    private var hash = AuditLink.noHash

    /// The tail of an empty log.
    init() {}

    /// Reads the last record of a batch.
    ///
    /// What cannot be parsed counts as absent, so that a damaged record does not stop the log.
    init(after batch: ByteSlice) {
        guard var records = (try? RecordBatch(batch))?.records else { return }
        var last: Record?
        while let record = try? records.next() { last = record }
        hash = last?.value.flatMap { AuditLink($0) }?.hash ?? AuditLink.noHash
        let listed = last?.headers.first { $0.name == Self.sourcesHeader }?.value?.text ?? ""
        sources = listed.split(separator: ",").suffix(MeteringLimits.sourcesMax).compactMap {
            entry in
            let numbers = entry.split(separator: ":").compactMap { UInt64($0, radix: 16) }
            guard numbers.count == 3 else { return nil }
            let latest = SubmissionID(boot: numbers[1], number: numbers[2])
            return Source(node: NodeID(numbers[0]), latest: latest)
        }
    }

    /// Whether the log has this submission, or a later one of the same node.
    func contains(_ id: SubmissionID, from node: NodeID) -> Bool {
        sources.contains { $0.node == node && $0.latest >= id }
    }

    /// Builds the batch that follows this tail and starts at `offset`.
    func batch(
        of submission: Submission,
        from node: NodeID,
        in log: SystemLog,
        at offset: Offset,
        timestamp: Int64
    ) -> BatchBuilder {
        let listed =
            (sources.filter { $0.node != node } + [Source(node: node, latest: submission.id)])
            .suffix(MeteringLimits.sourcesMax)
            .map { source in
                [source.node.number, source.latest.boot, source.latest.number]
                    .map { String($0, radix: 16) }.joined(separator: ":")
            }
        let header = ByteSlice(listed.joined(separator: ","))
        var builder = BatchBuilder()
        var previous = hash
        for (index, object) in submission.records.enumerated() {
            var value = object
            if log == .audit {
                let sequence = offset.number + Int64(index)
                (value, previous) = AuditLink.chain(object, as: sequence, after: previous)
            }
            let isLast = index == submission.records.count - 1
            builder.add(
                key: nil,
                value: value,
                timestamp: timestamp,
                headers: isLast ? [(Self.sourcesHeader, header)] : []
            )
        }
        return builder
    }
}
