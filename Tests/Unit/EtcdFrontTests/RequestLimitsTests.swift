import MartletEtcdFront
import MartletEtcdWire
import MartletKeyspace
import MartletModel
import Testing

@Suite struct RequestLimitsTests {
    private func node(_ limits: RequestLimits) -> Node {
        var settings = EtcdFrontSettings()
        settings.limits = limits
        return Node(settings: settings)
    }

    private func puts(_ count: Int) -> TxnRequest {
        TxnRequest(
            success: (0..<count).map {
                RequestOp(request: .requestPut(PutRequest(key: ByteSlice("k\($0)"))))
            }
        )
    }

    /// 70,000 is also beyond what the decoder allows by default.
    @Test(arguments: [2, 128, 129, 70_000])
    func aTransactionMayHaveExactlyTheConfiguredOperations(count: Int) throws {
        let client = try TestClient(node(RequestLimits(txn: TxnLimits(perList: count))))
        #expect(try client.call(.txn, puts(count)).status == .ok)
        let all = RangeRequest(key: "k", rangeEnd: "l", countOnly: true)
        let stored: RangeResponse = try client.call(.range, all)
        #expect(stored.count == Int64(count))
        let reply = try client.call(.txn, puts(count + 1))
        #expect(reply.status == .invalidArgument)
        #expect(reply.message == "etcdserver: too many operations in txn request")
    }

    @Test(arguments: [1_000, 3 << 20])
    func aRequestMayHaveExactlyTheConfiguredBytes(valueBytes: Int) throws {
        let value = ByteSlice([UInt8](repeating: 1, count: valueBytes))
        let request = PutRequest(key: "a", value: value)
        let client = try TestClient(node(RequestLimits(requestBytes: request.encodedLength)))
        #expect(try client.call(.put, request).status == .ok)
        let reply = try client.call(.put, PutRequest(key: "ab", value: value))
        #expect(reply.status == .invalidArgument)
        #expect(reply.message == "etcdserver: request is too large")
    }

    @Test(arguments: [(500, 2), (2_000, 3), (5_000, 8)] as [(Int, Int64)])
    func aLeaseOutlastsAnElection(electionMilliseconds: Int, ttl: Int64) throws {
        var settings = EtcdFrontSettings()
        settings.allow(electionMilliseconds: electionMilliseconds)
        let client = try TestClient(Node(settings: settings))
        let short: LeaseGrantResponse = try client.call(
            .leaseGrant,
            LeaseGrantRequest(ttl: 1, id: 1)
        )
        #expect(short.ttl == ttl)
        let long: LeaseGrantResponse = try client.call(.leaseGrant, LeaseGrantRequest(ttl: 60))
        #expect(long.ttl == 60)
    }
}
