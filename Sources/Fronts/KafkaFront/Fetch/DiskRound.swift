internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime

/// Carries out the disk reads of one pass.
///
/// Only the first partition with records may exceed its limit (KIP-74). If the read that was planned as
/// such finds nothing, that right passes to the next, so that a damaged partition starves no other.
final class DiskRound {
    typealias Results = [GroupID: Result<RecordsFound, PartitionError>]

    private let reads: [(group: GroupID, query: BatchQuery)]
    private unowned let context: HandlerContext
    private let completion: (Results) -> Void

    /// The client fetches again what is missing here.
    private var results: Results = [:]

    init(
        _ reads: [(group: GroupID, query: BatchQuery)],
        context: HandlerContext,
        completion: @escaping (Results) -> Void
    ) {
        self.reads = reads
        self.context = context
        self.completion = completion
    }

    func start() {
        let finished = ResultCollector<Void>(count: reads.count) { [self] _ in
            guard reads.first?.query.mayExceed == true else { return completion(results) }
            findRecords(after: 0)
        }
        for (slot, (group, query)) in reads.enumerated() {
            read(query, of: group) { finished.set((), at: slot) }
        }
    }

    /// Continues after a read that could exceed its limit.
    private func findRecords(after index: Int) {
        guard found(at: index)?.fetched == nil,
            let next = (index + 1..<reads.count).first(where: { found(at: $0) != nil }),
            found(at: next)?.fetched == nil
        else { return completion(results) }
        var query = reads[next].query
        query.mayExceed = true
        read(query, of: reads[next].group) { [self] in findRecords(after: next) }
    }

    private func found(at index: Int) -> RecordsFound? { try? results[reads[index].group]?.get() }

    private func read(_ query: BatchQuery, of group: GroupID, then proceed: @escaping () -> Void) {
        context.router.call(context.router.owner(of: group)) { front, completion in
            front.context.readRecords(.batches(query), of: group, completion: completion)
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
