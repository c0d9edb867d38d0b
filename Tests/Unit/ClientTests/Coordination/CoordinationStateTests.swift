import MartletModel
import MartletResilience
import Testing

@testable import MartletClient
@testable import MartletClientCore
@testable import MartletCoordination

/// The client's decisions, without a server.
struct CoordinationStateTests {
    @Test func onlyAmbiguousFailuresOfWritesHaveAnUnknownOutcome() {
        let cases: [(ClientError, MartletError.Code, isRetryable: Bool, isUnknown: Bool)] = [
            (.unreachable("closed"), .unavailable, true, false),
            (.timedOut, .timedOut, true, true), (.connectionLost, .connectionLost, true, true),
            (.refused(code: 14, "etcdserver: no leader"), .unavailable, true, false),
            (.refused(code: 14, "etcdserver: leader changed"), .unavailable, true, true),
            (.refused(code: 14, "etcdserver: request timed out"), .unavailable, true, true),
            (.refused(code: 14, "martlet: the node has not caught up"), .unavailable, true, false),
            (.refused(code: 2, "raft proposal dropped"), .unavailable, true, true),
            (.refused(code: 2, "etcdserver: too many requests"), .resourceExhausted, true, false),
            (.refused(code: 8, "mvcc: database space exceeded"), .resourceExhausted, false, false),
            (.refused(code: 7, "etcdserver: permission denied"), .permissionDenied, false, false),
            (.refused(code: 13, "unexpected"), .rejected, false, true),
        ]
        for (error, code, isRetryable, isUnknown) in cases {
            let write = MartletError(etcd: error, isWrite: true)
            #expect(
                (write.code, write.isRetryable, write.isOutcomeUnknown) == (
                    code, isRetryable, isUnknown
                )
            )
            #expect(!MartletError(etcd: error, isWrite: false).isOutcomeUnknown)
        }
    }

    @Test func aWatchDropsRepeatedRevisionsAndStaysInItsCluster() throws {
        func events(_ revisions: Int64...) -> [Event] {
            revisions.map { Event(kv: KeyValue(key: "a", modRevision: $0)) }
        }
        func created(in cluster: UInt64, at revision: Int64) -> WatchResponse {
            WatchResponse(
                header: ResponseHeader(clusterID: cluster, revision: revision),
                created: true
            )
        }
        var watch = EtcdWatch(WatchCreateRequest(key: "a"), idleInterval: .seconds(1))
        #expect(try watch.receive(created(in: 1, at: 4)) == .created)
        #expect(try watch.receive(WatchResponse(events: events(5, 5))) == .events(events(5, 5)))
        #expect(try watch.receive(created(in: 1, at: 9)) == .created)
        #expect(watch.revision == 5)
        #expect(try watch.receive(WatchResponse(events: events(5, 5, 6))) == .events(events(6)))
        #expect(try watch.receive(WatchResponse(header: ResponseHeader(revision: 9))) == nil)
        #expect(watch.revision == 9)
        #expect(try watch.receive(WatchResponse(compactRevision: 12)) == .compacted(12))
        #expect(throws: ClientError.self) { try watch.receive(created(in: 2, at: 20)) }
    }

    @Test func callsWithShortDeadlinesStillProbeForALeader() async throws {
        let clock = ManualClock()
        let environment = ResilienceEnvironment(clock: clock)
        let gate = LeaderlessGate(clock: environment.clock)
        let policy = Resilience(environment: environment) { Deadline(.milliseconds(50)) }
        gate.close()
        let passed = try await clock.withAutoAdvance {
            var passed: [Bool] = []
            for _ in 0..<6 {
                passed.append((try? await policy.run { _ in try await gate.pass() }) != nil)
            }
            gate.open()
            try await policy.run { _ in try await gate.pass() }
            return passed
        }
        #expect(passed == [true, false, false, true, false, false])
    }

    @Test func progressIsTrustedOnlyInFixedReleases() {
        let fixed = ["3.4.31", "3.5.13", "3.6.0-rc.1", "4.0.0"]
        let others = ["3.3.27", "3.4.30", "3.5.1", "unknown"]
        #expect((fixed + others).filter(NodeConnection.hasReliableProgress(version:)) == fixed)
    }

    @Test func aPrefixEndsAfterItsLastKey() {
        func bounds(_ prefix: [UInt8]) -> [[UInt8]] {
            let bounds = KeyRange(prefixBytes: prefix, codec: .bytes).bounds
            return [bounds.key.array, bounds.end.array]
        }
        #expect(bounds([]) == [[0], [0]])
        #expect(bounds([1, 0xff]) == [[1, 0xff], [2]])
        #expect(bounds([0xff]) == [[0xff], [0]])
        let empty = KeyRange<Int>(from: "a", to: "").bounds
        #expect(empty.key == empty.end && empty.end != "\0")
    }

    @Test func theLeastRecentlyUsedValuesAreEvicted() {
        var table = LRUTable<Int, Int>(countMax: 3, costMax: 10)
        for name in 1...3 { table.insert(name, for: name, cost: 2) }
        #expect(table.use(1) == 1)
        table.insert(4, for: 4, cost: 2)
        #expect(table.use(2) == nil)
        table.insert(5, for: 5, cost: 7)
        table.insert(6, for: 6, cost: 11)
        #expect((1...6).compactMap { table.use($0) } == [4, 5])
    }

    @Test func aCacheKeepsOnlyReadsThatNoChangeHasOvertaken() {
        let now = ContinuousClock.now
        var state = CacheState<Int>(countMax: 10, bytesMax: 100)
        func isCached(during change: (inout CacheState<Int>) -> Void) -> Bool {
            state.invalidate("a")
            guard case .miss(let ticket) = state.lookUp("a", at: now) else { return true }
            change(&state)
            let item = CacheState<Int>.Item(value: 1, revision: 5, expiry: now + .seconds(1))
            state.finish(ticket, of: "a", with: item, bytes: 1)
            return state.count == 1
        }
        #expect(!isCached { $0.isWatching = true })
        #expect(!isCached { $0.invalidate("a") })
        #expect(!isCached { for value in [false, true] { $0.isWatching = value } })
        #expect(isCached { $0.invalidate("b") })
        _ = state.lookUp("a", at: now + .seconds(1))
        #expect(state.count == 0)
    }
}
