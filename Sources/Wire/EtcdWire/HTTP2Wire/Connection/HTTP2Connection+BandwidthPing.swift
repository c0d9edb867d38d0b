// grpc-go sizes its windows by measuring the bandwidth-delay product: whenever DATA arrives and its last
// PING has been answered, it sends another. With unary calls, that doubles a server's reads and writes. A late
// answer suppresses further PINGs. Nothing else waits for it, and a larger window is of use only to a
// response that flow control holds back.
extension HTTP2Connection {
    /// The payload of those PINGs; grpc-go's keepalives have another.
    static let bandwidthPing: UInt64 = 0x0204_1010_090e_0707

    /// Answers a waiting bandwidth PING if that is due, and returns whether it did.
    ///
    /// A server's driver calls this before it takes the output, and periodically. `now` is the clock of
    /// `receive`.
    @discardableResult
    public func answerBandwidthPing(atMilliseconds now: UInt64) -> Bool {
        guard let due = bandwidthPingDue, now >= due || streams.queuedBytes > 0, !isClosed else {
            return false
        }
        bandwidthPingDue = nil
        frames.writePing(Self.bandwidthPing, isAcknowledgement: true)
        return true
    }

    /// Answers a PING, unless it is the only bandwidth PING that waits.
    func answerPing(_ payload: UInt64, atMilliseconds now: UInt64) {
        if payload == Self.bandwidthPing, role == .server, bandwidthPingDue == nil {
            bandwidthPingDue = now + HTTP2Limits.bandwidthPingDelayMilliseconds
        } else {
            frames.writePing(payload, isAcknowledgement: true)
        }
    }
}
