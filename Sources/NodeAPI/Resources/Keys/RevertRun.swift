internal import MartletBytes
internal import MartletKeyspaceModel

/// Carries out a revert in transactions, each conditional on the mod revisions of its keys.
public struct RevertRun: Sendable {
    public let revert: KeyRevert

    /// What is known to be done; after an error, one more transaction may have been applied.
    public private(set) var done = RevertTally()

    /// The revisions of the first and the last write.
    private var written: (first: Int64, last: Int64)?

    /// The default of `--max-txn-ops`; a batch is halved until the node admits it.
    private static let batchKeysMax = 128

    public init(_ revert: KeyRevert) { self.revert = revert }

    /// The keys that were skipped without the user's consent.
    public var missedCount: Int {
        done[.conflict] + max(0, done[.leaseEnded] - revert.expected[.leaseEnded])
    }

    /// The revisions of the revert that undoes this run; nil if it wrote nothing.
    public var undoRevisions: (to: Int64, from: Int64)? {
        written.map { ($0.first - 1, $0.last) }
    }

    /// Writes all keys, and reports their number after each page.
    public mutating func run(
        in store: some HistoryStore,
        progress: (Int) -> Void = { _ in }
    ) async throws {
        guard revert.expected.count > 0 else { return }
        var request = revert.firstPage(keysOnly: false)
        while !request.key.isEmpty {
            let page = try await store.read(request)
            request.key = try await write(page.differences, to: store) ?? page.nextKey
            progress(done.writeCount)
        }
    }

    /// Returns the key from which the page is outdated, if it is.
    ///
    /// Reading it again shows the changed key as a conflict, so a busy key fails only one transaction.
    private mutating func write(
        _ page: [KeyDifference],
        to store: some HistoryStore
    ) async throws -> ByteSlice? {
        var (rest, batchKeys) = (page[...], Self.batchKeysMax)
        while let first = rest.first {
            let batch = rest.prefix(batchKeys)
            let writes = batch.filter { revert.action(for: $0)?.isWrite == true }
            if !writes.isEmpty {
                let request = TxnRequest(
                    compare: writes.map(\.unchanged),
                    success: writes.map(\.undo)
                )
                switch try await store.commit(request) {
                case .committed(let revision): written = (written?.first ?? revision, revision)
                case .outdated: return first.key
                case .tooLarge:
                    guard writes.count > 1 else {
                        throw RevertError.tooLarge(key: writes[0].key.text)
                    }
                    batchKeys = batch.count / 2
                    continue
                }
            }
            for difference in batch { done.add(difference, revert.action(for: difference)) }
            rest.removeFirst(batch.count)
        }
        return nil
    }
}

extension KeyDifference {
    fileprivate var unchanged: Compare {
        Compare(result: .equal, target: .mod, key: key, targetUnion: .modRevision(currentRevision))
    }

    fileprivate var undo: RequestOp {
        existed
            ? RequestOp(request: .requestPut(PutRequest(key: key, value: value, lease: liveLease)))
            : RequestOp(request: .requestDeleteRange(DeleteRangeRequest(key: key)))
    }
}
