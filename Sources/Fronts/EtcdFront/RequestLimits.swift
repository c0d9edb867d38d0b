internal import MartletController
public import MartletKeyspace
internal import MartletOperations

/// The size of the requests that a node admits, and the buffer limits that follow from it.
///
/// They apply to the calls that execute on this node. Other nodes' proposals and committed commands are
/// not checked.
public struct RequestLimits: Sendable {
    /// `--max-request-bytes`: the encoded size of a write or a transaction.
    public let requestBytes: Int

    /// `--max-txn-ops`.
    public let txn: TxnLimits

    public init(requestBytes: Int = Limits.requestBytesDefault, txn: TxnLimits = .standard) {
        self.requestBytes = requestBytes
        self.txn = txn
    }

    /// The size of any gRPC message from a client, and of a watch fragment, as in etcd.
    var messageBytes: Int { requestBytes + Limits.messageOverheadBytes }

    /// The limits of one call; see `DirectRequest.isLarge`.
    func raised(if isLarge: Bool) -> RequestLimits {
        guard isLarge else { return self }
        let (operations, bytes) = DirectRequest.largeLimits
        return RequestLimits(
            requestBytes: max(requestBytes, bytes),
            txn: TxnLimits(perList: max(txn.perList, operations))
        )
    }

    /// The size of a message on a connection, which may carry a direct call.
    func messageBytes(of request: DirectRequest?) -> Int {
        request?.identity.has(.unmetered) == true
            ? Self.restoredMessageBytes : raised(if: request?.isLarge == true).messageBytes
    }

    /// The least limit on the evicted values of one response: the largest can be compared, kept and returned.
    public var loadedBytesMin: Int { 3 * messageBytes }

    /// The size of a message from a restore, which holds the largest role, or the largest value that any
    /// `--max-request-bytes` admits.
    static let restoredMessageBytes = 40 << 20

    /// Bytes of incomplete messages that one connection may hold.
    var gatheredBytes: Int {
        max(Limits.gatheredBytesMin, Limits.messagesGatheredMin * messageBytes)
    }

    /// The size of a JSON body: the largest request in base64, with its field names.
    var gatewayBodyBytes: Int {
        let extraOperations = max(0, txn.perList - TxnLimits.standard.perList)
        return max(Limits.gatewayBodyBytesMin, 2 * messageBytes)
            + extraOperations * Limits.gatewayBytesPerOperation
    }
}
