internal import MartletModel

// The rights that the contents of a request need.
extension KeyspaceRights {
    /// Both branches count, because the choice of branch reveals the result of the comparisons.
    init(for request: TxnRequest) {
        self = request.compare.isEmpty ? [] : .read
        for operation in request.success { formUnion(KeyspaceRights(for: operation)) }
        for operation in request.failure { formUnion(KeyspaceRights(for: operation)) }
    }

    private init(for operation: RequestOp) {
        switch operation.request {
        case .requestRange: self = .read
        case .requestPut(let put): self = put.prevKv ? [.read, .write] : .write
        case .requestDeleteRange(let delete): self = delete.prevKv ? [.read, .write] : .write
        case .requestTxn(let nested): self.init(for: nested)
        case nil: self = []
        }
    }
}
