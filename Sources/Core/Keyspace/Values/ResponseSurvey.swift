internal import MartletBytes
public import MartletKeyspaceModel
internal import MartletModel

extension Keyspace {
    /// The bytes of the stored values that a transaction returns in its larger branches.
    ///
    /// It is `.max` if that takes more than `stepsMax` keys to find. Only a sort by value reads values.
    public func returnedBytesMax(
        of request: TxnRequest,
        stepsMax: Int = .max
    ) throws(KeyspaceError) -> Int {
        var survey = ResponseSurvey(compares: false, budget: StepBudget(stepsMax))
        let byteCount = try survey.measure(request, in: self)
        return survey.budget.isExceeded ? .max : byteCount
    }

    /// The bytes of the stored values that a transaction returns in the branches that it would take now.
    public func returnedBytes(of request: TxnRequest) throws(KeyspaceError) -> Int {
        var survey = ResponseSurvey(compares: true, budget: .unlimited)
        return try survey.measure(request, in: self)
    }
}

/// Adds up the lengths that the index has of a response's values, in the state before the transaction.
private struct ResponseSurvey {
    let compares: Bool
    var budget: StepBudget

    mutating func measure(_ request: TxnRequest, in keyspace: Keyspace) throws(KeyspaceError) -> Int
    {
        guard compares else {
            return try max(
                measure(request.success, in: keyspace),
                measure(request.failure, in: keyspace)
            )
        }
        let succeeds = try keyspace.history.satisfies(request.compare)
        return try measure(succeeds ? request.success : request.failure, in: keyspace)
    }

    private mutating func measure(
        _ operations: [RequestOp],
        in keyspace: Keyspace
    ) throws(KeyspaceError) -> Int {
        var byteCount = 0
        for operation in operations {
            switch operation.request {
            case .requestRange(let range) where !range.keysOnly:
                byteCount += try measure(range, in: keyspace)
            case .requestPut(let put) where put.prevKv:
                byteCount += try measure(RangeRequest(key: put.key), in: keyspace)
            case .requestDeleteRange(let deletion) where deletion.prevKv:
                let range = RangeRequest(key: deletion.key, rangeEnd: deletion.rangeEnd)
                byteCount += try measure(range, in: keyspace)
            case .requestTxn(let nested): byteCount += try measure(nested, in: keyspace)
            case .requestRange, .requestPut, .requestDeleteRange, nil: break
            }
        }
        return byteCount
    }

    private mutating func measure(
        _ range: RangeRequest,
        in keyspace: Keyspace
    ) throws(KeyspaceError) -> Int {
        // An invalid revision fails the transaction itself, and this replica may only lag behind it.
        let latest = keyspace.revision
        let revision = (try? keyspace.revisionToRead(by: range, seeing: latest)) ?? latest
        guard !range.rangeEnd.isEmpty else {
            return keyspace.history.version(of: range.key, at: revision)?.value.byteCount ?? 0
        }
        return try keyspace.select(range, at: revision, seeing: latest, &budget).versions
            .reduce(0) { $0 + $1.value.byteCount }
    }
}
