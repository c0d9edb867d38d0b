internal import MartletKeyspace
public import MartletKeyspaceModel

extension KeyspaceCommand {
    /// Whether its outcome can depend on a stored value.
    var hasOperands: Bool {
        switch self {
        case .put(let request): request.ignoreValue
        case .txn(let request), .mirrorTxn(let request): !request.operands.isEmpty
        default: false
        }
    }

    /// Whether its response can need a stored value.
    var asksForValues: Bool {
        switch self {
        case .put(let request): request.prevKv
        case .deleteRange(let request): request.prevKv
        case .txn(let request), .mirrorTxn(let request): request.asksForValues
        default: false
        }
    }
}

extension TxnRequest {
    fileprivate var asksForValues: Bool {
        (success + failure).contains {
            switch $0.request {
            case .requestRange(let range):
                !range.keysOnly && !range.countOnly || range.sortTarget == .value
            case .requestPut(let put): put.prevKv
            case .requestDeleteRange(let deletion): deletion.prevKv
            case .requestTxn(let nested): nested.asksForValues
            case nil: false
            }
        }
    }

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
