internal import MartletEtcdWire
internal import MartletModel
internal import MartletNodeRuntime

// Counts the calls of each keyspace on the node that executes them, so a forwarded call counts once.
extension ShardContext {
    /// Counts a request that the quotas have admitted.
    func countRequest(of call: Call, _ transfer: Transfer) {
        switch transfer {
        case .none: return
        case .read: traffic.update(call.group) { $0.reads &+= 1 }
        case .write(let byteCount):
            traffic.update(call.group) {
                $0.writes &+= 1
                $0.bytesIn &+= UInt64(byteCount)
            }
        }
    }

    /// Counts a request towards the hot keys; the arguments are evaluated only for a sample of them.
    func countKey(
        _ key: @autoclosure () -> ByteSlice?,
        of call: Call,
        byteCount: @autoclosure () -> Int = 0
    ) {
        let sampler = environment.load.keys
        if sampler.countRequest() { sampler.sample(key(), in: call.group, byteCount: byteCount()) }
    }

    func countResponse(of call: Call, byteCount: Int) {
        traffic.update(call.group) { $0.bytesOut &+= UInt64(byteCount) }
    }

    /// Records the latency of a call, also if its client gave up.
    func countEnd(of call: Call, arrivedAt: Instant) {
        guard call.isTimed else { return }
        let nanoseconds = max(moment, arrivedAt).number - arrivedAt.number
        traffic.update(call.group) { $0.observe(nanoseconds: nanoseconds) }
    }

    /// Counts the call if `code` means that the cluster could not serve it.
    func countFailure(of call: Call, _ code: GRPCStatusCode) {
        let isFailure =
            code == .unavailable || code == .deadlineExceeded || code == .internalError
            || code == .dataLoss
        if isFailure, call.isTimed { traffic.update(call.group) { $0.errors &+= 1 } }
    }
}

extension TxnRequest {
    /// The key that the transaction compares first, or else that of its first operation.
    var leadingKey: ByteSlice? {
        if let first = compare.first { return first.key }
        switch success.first?.request {
        case .requestPut(let put): return put.key
        case .requestRange(let range): return range.rangeEnd.isEmpty ? range.key : nil
        case .requestDeleteRange(let range): return range.rangeEnd.isEmpty ? range.key : nil
        case .requestTxn, nil: return nil
        }
    }
}

extension Call {
    /// Other methods stream, wait for a lock or do maintenance, which would hide slow reads and writes.
    fileprivate var isTimed: Bool {
        role != .forwarding
            && (method == .range || method == .put || method == .txn || method == .deleteRange)
    }
}
