internal import MartletKeyspace
public import MartletModel

extension KeyspaceCommand {
    /// Whether its outcome can depend on a stored value.
    var hasOperands: Bool {
        switch self {
        case .put(let request): request.ignoreValue
        case .txn(let request), .mirrorTxn(let request): !request.operands.isEmpty
        case .revert: true
        default: false
        }
    }
}

extension TxnRequest {
    /// The keys whose values any branch compares or keeps.
    public var operands: [RangeRequest] {
        var ranges = success.flatMap(\.operands) + failure.flatMap(\.operands)
        for compare in compare where compare.target == .value {
            ranges.append(RangeRequest(key: compare.key, rangeEnd: compare.rangeEnd))
        }
        return ranges
    }
}

extension RequestOp {
    fileprivate var operands: [RangeRequest] {
        switch request {
        case .requestPut(let put): put.ignoreValue ? [RangeRequest(key: put.key)] : []
        case .requestTxn(let nested): nested.operands
        case .requestRange, .requestDeleteRange, nil: []
        }
    }
}
