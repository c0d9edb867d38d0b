internal import MartletEtcdWire
internal import MartletModel

/// Builds the etcd requests of a workload's operations.
struct KeyRequests: Sendable {
    let keys: Workload.Keys
    let prefix: String

    /// The prefix and the number, with zeros between them up to the key size.
    func key(_ number: Int) -> ByteSlice {
        let digits = String(number)
        let zeros = max(0, keys.keyBytes - prefix.utf8.count - digits.utf8.count)
        return ByteSlice(prefix + String(repeating: "0", count: zeros) + digits)
    }

    func request(
        _ operation: Workload.Operation,
        key number: Int,
        value: @autoclosure () -> ByteSlice
    ) -> (method: EtcdMethod, message: any WireMessage) {
        let key = key(number)
        switch operation {
        case .put: return (.put, PutRequest(key: key, value: value()))
        case .get: return (.range, RangeRequest(key: key, serializable: keys.isSerializable))
        case .range:
            let first = max(0, min(number, keys.count - keys.rangeLimit))
            let range = RangeRequest(
                key: self.key(first),
                rangeEnd: self.key(min(keys.count, first + keys.rangeLimit)),
                serializable: keys.isSerializable
            )
            return (.range, range)
        case .delete: return (.deleteRange, DeleteRangeRequest(key: key))
        case .txn:
            // The shape of a compare-and-swap, with a condition that always holds.
            let compare = Compare(
                result: .less,
                target: .mod,
                key: key,
                targetUnion: .modRevision(.max)
            )
            let put = RequestOp(request: .requestPut(PutRequest(key: key, value: value())))
            return (.txn, TxnRequest(compare: [compare], success: [put]))
        case .produce: preconditionFailure("produce is not an operation on keys")
        }
    }
}
