internal import MartletEtcdWire
internal import MartletModel

// What the contents of a request add to the quotas that its method is subject to.
extension EtcdMethod {
    /// Whether an option of the request makes its response carry stored keys or values.
    func asksForData(in message: ByteSlice) -> Bool {
        switch self {
        case .put: (try? PutRequest(decoding: message))?.prevKv == true
        case .deleteRange: (try? DeleteRangeRequest(decoding: message))?.prevKv == true
        case .leaseTimeToLive: (try? LeaseTimeToLiveRequest(decoding: message))?.keys == true
        case .revert: true
        default: false
        }
    }
}

extension TxnRequest {
    /// Whether either branch returns stored keys or values.
    var asksForData: Bool {
        (success + failure).contains { operation in
            switch operation.request {
            case .requestRange: true
            case .requestPut(let put): put.prevKv
            case .requestDeleteRange(let delete): delete.prevKv
            case .requestTxn(let nested): nested.asksForData
            case nil: false
            }
        }
    }

    /// The bytes that the puts with `ignore_value` store again, in the branch where they are more.
    func keptBytes(valueBytes: (_ key: ByteSlice) -> Int) -> Int {
        func total(_ operations: [RequestOp]) -> Int {
            var sum = 0
            for operation in operations {
                switch operation.request {
                case .requestPut(let put): if put.ignoreValue { sum += valueBytes(put.key) }
                case .requestTxn(let nested): sum += nested.keptBytes(valueBytes: valueBytes)
                case .requestRange, .requestDeleteRange, nil: continue
                }
            }
            return sum
        }
        return max(total(success), total(failure))
    }
}
