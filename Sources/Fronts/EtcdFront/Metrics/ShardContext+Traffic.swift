internal import MartletEtcdWire
internal import MartletHTTP2Wire
internal import MartletModel
internal import MartletSessions
internal import MartletTelemetry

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

extension Call {
    /// Other methods stream, wait for a lock or do maintenance, which would hide slow reads and writes.
    fileprivate var isTimed: Bool {
        role != .forwarding
            && (method == .range || method == .put || method == .txn || method == .deleteRange)
    }
}
