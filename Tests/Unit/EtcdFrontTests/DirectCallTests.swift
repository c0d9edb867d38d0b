import MartletController
import MartletEtcdWire
import MartletGroups
import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletEtcdFront

/// Starts a direct call in the keyspace `orders`, and collects its output.
private final class Recording<Request: EtcdRequest> {
    private(set) var call: (any DirectCall)?
    private(set) var responses: [Request.Response] = []
    private(set) var failure: FailureReason?
    private(set) var hasEnded = false
    private(set) var encodedCount = 0
    private(set) var idleCount = 0

    init(
        _ request: Request,
        on node: Node,
        as identity: Identity = .anonymous,
        _ kind: DirectRequest.Kind = .unary(timeout: .seconds(10))
    ) {
        var direct = DirectRequest(request, kind, as: identity, from: "192.0.2.1")
        direct.keyspace = "orders"
        call = node.home.start(direct) { [weak self] in self?.record($0) }
        node.turn()
    }

    private func record(_ output: DirectOutput) {
        #expect(!hasEnded)
        switch output {
        case .value(let value): responses += [value].compactMap { $0 as? Request.Response }
        case .encoded(let bytes):
            encodedCount += 1
            if let response = try? Request.Response(decoding: bytes) { responses.append(response) }
        case .idle: idleCount += 1
        case .end(let status): (hasEnded, failure) = (true, status?.reason)
        case .timedOut: (hasEnded, failure) = (true, .timedOut)
        }
    }
}

extension SecuredNode {
    @discardableResult
    fileprivate func run<Request: EtcdRequest>(
        _ request: Request,
        as user: String = "admin",
        _ kind: DirectRequest.Kind = .unary(timeout: .seconds(10))
    ) -> Recording<Request> {
        let recording = Recording(request, on: node, as: Identity(tenant: acme, user: user), kind)
        if !recording.hasEnded { node.pass(milliseconds: 100) }
        return recording
    }

    fileprivate func expectNothingHeld() {
        node.turn()
        for front in node.fronts {
            #expect(front.dispatcher.calls.count == 0 && front.connections.count == 0)
        }
        #expect(node.home.context.budgets.directCalls.used == 0)
    }
}

/// The calls that a node makes to itself.
@Suite struct DirectCallTests {
    private let large = ByteSlice([UInt8](repeating: 7, count: 300 << 10))
    private let everything = RangeRequest(key: "a", rangeEnd: "z")
    private let watch = WatchRequest(requestUnion: .createRequest(WatchCreateRequest(key: "k")))

    /// The counts select a small reply, a large one, and a range that a worker reads.
    @Test(arguments: [1, 3], [1, 100, MartletEtcdFront.Limits.keysReadOnLoopMax + 1])
    func aLocalResponseEqualsAClientsAndIsNotEncoded(shardCount: Int, keyCount: Int) throws {
        let secured = try SecuredNode(shardCount: shardCount)
        for index in 0..<keyCount {
            secured.run(PutRequest(key: ByteSlice("k\(index)"), value: large[0..<3_000]))
        }
        let range = secured.run(everything)
        secured.expectNothingHeld()
        let expected: RangeResponse = try secured.client("acme/admin")
            .call(.range, everything, fields: SecuredNode.orders)
        #expect(expected.kvs.count == keyCount)
        #expect(range.responses == [expected] && range.encodedCount == 0)
    }

    @Test(arguments: [1, 3]) func theCallerIsAuthorizedAuditedAndCharged(shardCount: Int) throws {
        let secured = try SecuredNode(shardCount: shardCount)
        secured.allow("alice", .read)
        _ = secured.takeAudit()
        #expect(secured.run(everything, as: "alice").responses.count == 1)
        #expect(secured.run(PutRequest(key: "k"), as: "alice").failure == .permissionDenied)
        #expect(secured.takeAudit().contains { $0.hasPrefix("alice ") && $0.hasSuffix("denied") })
        #expect(Recording(everything, on: secured.node).failure == .loginRequired)
        let oversized = ByteSlice([UInt8](repeating: 0, count: 4 << 20))
        #expect(secured.run(PutRequest(key: "k", value: oversized)).failure == .messageTooLarge)
        secured.limit([.requestsPerSecond: 2])
        #expect((0..<10).contains { _ in secured.run(PutRequest(key: "k")).failure == .throttled })
        secured.expectNothingHeld()
    }

    @Test(arguments: [1, 3]) func streamsPauseUntilTheirReaderContinues(shardCount: Int) throws {
        let secured = try SecuredNode(shardCount: shardCount)
        let events = secured.run(watch, .stream(idleInterval: nil))
        for _ in 0..<30 { secured.run(PutRequest(key: "k", value: large)) }
        let snapshot = secured.run(SnapshotRequest(), .stream(idleInterval: nil))
        #expect(events.responses.flatMap(\.events).count < 30 && !snapshot.hasEnded)
        for _ in 0..<1_000 {
            events.call?.acknowledge()
            snapshot.call?.acknowledge()
            secured.node.turn()
        }
        let revisions = events.responses.flatMap(\.events).compactMap { $0.kv?.modRevision }
        #expect(revisions == Array(2...31))
        #expect(snapshot.hasEnded && snapshot.responses.last?.remainingBytes == 0)
        #expect(events.encodedCount + snapshot.encodedCount == 0)
        events.call?.cancel()
        secured.expectNothingHeld()
    }

    @Test func aQuietWatchReportsSilenceAndEndsWithItsPermission() throws {
        let secured = try SecuredNode()
        secured.allow("alice", .read)
        let events = secured.run(watch, as: "alice", .stream(idleInterval: .seconds(1)))
        events.call?.acknowledge()
        secured.pass(seconds: 3)
        #expect(events.idleCount == 1 && !events.hasEnded)
        secured.revoke("alice")
        secured.pass(seconds: 1)
        #expect(events.failure != nil)
        secured.expectNothingHeld()
    }

    @Test func aCallIsForwardedAndEndsAtItsTimeout() throws {
        let cluster = try ForwardingCluster()
        func run<Request: EtcdRequest>(_ request: Request) throws -> Recording<Request> {
            let recording = Recording(request, on: cluster.origin)
            try cluster.wait { recording.hasEnded }
            return recording
        }
        #expect(try run(PutRequest(key: "k", value: large)).failure == nil)
        let range = try run(everything)
        #expect(range.responses.first?.kvs.map(\.value) == [large] && range.encodedCount == 1)
        #expect(try run(LeaseRevokeRequest(id: 7)).failure == .leaseNotFound)
        cluster.drops = { _ in true }
        let lost = Recording(everything, on: cluster.origin, .unary(timeout: .milliseconds(200)))
        try cluster.wait { lost.hasEnded }
        #expect(lost.failure == .timedOut)
        cluster.drops = { _ in false }
        cluster.pass(seconds: 5)
        cluster.expectClean()
    }
}
