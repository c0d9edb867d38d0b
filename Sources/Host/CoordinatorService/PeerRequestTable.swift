public import MartletBytes
internal import DequeModule
internal import MartletGroups
public import MartletModel

/// The requests that this node has sent to the fronts of other nodes, until they are answered or time out.
///
/// Messages may be lost, duplicated or late, so a response counts only once.
public final class PeerRequestTable {
    private let shard: Shard
    private unowned let host: any CoordinatorHost

    /// Each handler takes a response, or nil after the timeout, and returns whether it accepts it.
    private var handlers: [UInt64: (Any?) -> Bool] = [:]

    /// All requests have the same timeout, so these are in order.
    private var deadlines: Deque<(at: Instant, id: UInt64)> = []
    private var lastID: UInt64

    init(shard: Shard, host: any CoordinatorHost) {
        self.shard = shard
        self.host = host
        // The boot count keeps a response to an earlier process from matching a new request.
        lastID = shard.boots << 40
    }

    /// Sends the message that `encode` makes of a new request ID, and calls `completion` exactly once.
    ///
    /// It gets the first response that `isValid` accepts, or nil after the timeout. If the table is full,
    /// nothing is sent and it gets nil at once.
    public func send<Response>(
        to node: NodeID,
        encode: (UInt64) -> ByteSlice,
        isValid: @escaping (Response) -> Bool = { _ in true },
        completion: @escaping (Response?) -> Void
    ) {
        guard handlers.count < Limits.peerRequestsMax else { return completion(nil) }
        lastID += 1
        handlers[lastID] = { received in
            let response = received.flatMap { $0 as? Response }
            guard received == nil || response.map(isValid) == true else { return false }
            completion(response)
            return true
        }
        deadlines.append((host.now + Limits.peerRequestNanoseconds, lastID))
        post(encode(lastID), to: node)
    }

    /// Sends a message that expects no response.
    public func post(_ message: ByteSlice, to node: NodeID) {
        shard.send(message, to: node)
        host.requestTurn()
    }

    /// Completes a request; a response that matches no pending one is ignored.
    public func receive(_ response: Any, to id: UInt64) {
        guard let handler = handlers.removeValue(forKey: id) else { return }
        if !handler(response) { handlers[id] = handler }
    }

    func tick() {
        while let first = deadlines.first, first.at <= host.now {
            deadlines.removeFirst()
            _ = handlers.removeValue(forKey: first.id)?(nil)
        }
    }
}
