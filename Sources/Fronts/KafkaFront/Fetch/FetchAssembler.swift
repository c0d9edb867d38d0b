internal import MartletEnvironment
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// Joins the results of one pass over a fetch's partitions, in request order and within its size limit.
///
/// Each shard reads as if it had the whole limit to itself. Its records are only slices of the log, so what
/// does not fit is dropped here at no cost, and disk reads are planned only for what fits.
struct FetchAssembler {
    private let options: FetchOptions
    var response = FetchResponse()

    /// The size of the records, including an upper bound of those in ``diskReads``.
    private(set) var byteCount = 0

    /// What truncated partitions leave of their limits, because only whole batches are returned.
    private var truncatedBytes = 0

    /// The file regions for which the response's records contain placeholders, in order.
    private(set) var files: [FileBytes] = []

    /// The partitions that need a linearizable read before the fetch can be answered.
    private(set) var unconfirmed: [GroupID] = []

    /// The records to read from disk before the fetch is answered, and an upper bound of their size.
    private(set) var diskReads: [(group: GroupID, query: BatchQuery)] = []
    private(set) var segmentVersions: [GroupID: SegmentVersion] = [:]
    private(set) var diskReadBytes = 0

    /// Whether waiting is pointless: there is an error, a redirection, or more records than fit.
    private var isFinal = false

    init(_ options: FetchOptions) { self.options = options }

    var isFull: Bool { byteCount > 0 && byteCount >= options.bytesMax }

    /// Whether the fetch need not wait; `minBytes` counts only up to half of the size limit.
    ///
    /// As in Kafka, it is compared with the bytes that are available, up to each partition's limit.
    func satisfies(minBytes: Int32) -> Bool {
        let available = byteCount > 0 ? byteCount + truncatedBytes : 0
        return isFinal || available >= min(Int(minBytes), max(1, options.bytesMax / 2))
    }

    /// Accounts for the next partition, and returns its response.
    mutating func add(
        _ result: PartitionFetchResult,
        for fetch: PartitionFetch
    ) -> FetchResponse.Partition {
        var partition = result.response
        result.leader?.apply(to: &partition.currentLeader, &response.nodeEndpoints)
        guard let group = fetch.group else {
            isFinal = true
            return partition
        }
        let room = min(max(0, Int(fetch.wanted.partitionMaxBytes)), options.bytesMax - byteCount)
        switch result.content {
        case .nothing, .skipped:
            if partition.errorCode != .none || partition.preferredReadReplica >= 0 {
                isFinal = true
            }
        case .unconfirmed: unconfirmed.append(group)
        case .batches(let batches): add(batches, room: room, to: &partition)
        case .onDisk(let end, let version):
            guard fits(1, in: room) else { break }
            let query = BatchQuery(
                from: Offset(fetch.wanted.fetchOffset),
                bytesMax: max(0, room),
                before: end,
                form: options.recordForm,
                mayExceed: byteCount == 0
            )
            diskReads.append((group, query))
            segmentVersions[group] = version
            diskReadBytes += max(0, room)
            byteCount += max(1, room)
        case .loaded(let parts):
            // The read may have been shared with a fetch in which this partition is the first.
            guard fits(parts.byteCount, in: room) else {
                partition.abortedTransactions?.removeAll()
                break
            }
            partition.records = RecordsPayload(parts.map(\.bytes))
            byteCount += parts.byteCount
            files += parts.lazy.filter { $0.file != nil }
        }
        if result.isTruncated { truncatedBytes += max(0, room - (partition.records?.count ?? 0)) }
        return partition
    }

    /// The first batch of a response always fits (KIP-74).
    private func fits(_ size: Int, in room: Int) -> Bool {
        options.mayReturnRecords && (byteCount == 0 || size <= room)
    }

    private mutating func add(
        _ batches: [StoredBatch],
        room: Int,
        to partition: inout FetchResponse.Partition
    ) {
        var records = RecordsPayload()
        var room = room
        for batch in batches {
            guard fits(batch.byteCount, in: room) else {
                partition.abortedTransactions?.removeAll {
                    records.isEmpty || $0.firstOffset >= batch.baseOffset.number
                }
                if byteCount > 0 { isFinal = true }
                break
            }
            records.append(batch.stamp)
            records.append(batch.unstamped)
            room -= batch.byteCount
            byteCount += batch.byteCount
        }
        partition.records = records
    }
}
