internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel

/// Carries out the disk reads of one pass.
///
/// Only the first partition with records may exceed its limit (KIP-74). If the read that was planned as
/// such finds nothing, that right passes to the next, so that a damaged partition starves no other.
final class DiskRound {
    typealias Results = [GroupID: Result<RecordsFound, PartitionError>]

    private let reads: [(group: GroupID, query: RecordQuery)]
    private unowned let context: HandlerContext
    private let completion: (Results) -> Void

    /// The client fetches again what is missing here.
    private var results: Results = [:]

    init(
        _ reads: [(group: GroupID, query: RecordQuery)],
        context: HandlerContext,
        completion: @escaping (Results) -> Void
    ) {
        self.reads = reads
        self.context = context
        self.completion = completion
    }

    func start() {
        var pendingCount = reads.count
        for (group, query) in reads {
            read(query, of: group) { [self] in
                pendingCount -= 1
                guard pendingCount == 0 else { return }
                if case .batches(_, _, _, _, true) = reads[0].query {
                    findRecords(after: 0)
                } else {
                    completion(results)
                }
            }
        }
    }

    /// Continues after a read that could exceed its limit.
    private func findRecords(after index: Int) {
        guard found(at: index)?.fetched == nil,
            let next = (index + 1..<reads.count).first(where: { found(at: $0) != nil }),
            found(at: next)?.fetched == nil,
            case .batches(let offset, let bytesMax, let end, let form, _) = reads[next].query
        else { return completion(results) }
        let query = RecordQuery.batches(from: offset, bytesMax: bytesMax, before: end, form: form)
        read(query, of: reads[next].group) { [self] in findRecords(after: next) }
    }

    private func found(at index: Int) -> RecordsFound? { try? results[reads[index].group]?.get() }

    private func read(_ query: RecordQuery, of group: GroupID, then proceed: @escaping () -> Void) {
        context.router.call(context.router.owner(of: group)) { front, completion in
            front.context.readRecords(query, of: group, completion: completion)
        } completion: { [self] (result: CompletionResult) in
            switch result {
            case .streams(.records(let records)): results[group] = .success(records)
            case .refused(.groupDamaged):
                results[group] = .failure(PartitionError(.kafkaStorageError))
            default: break
            }
            proceed()
        }
    }
}
