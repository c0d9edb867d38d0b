import MartletClient
import Testing

@Suite(.sharedCluster) struct CoordinationLockTests {
    @Test func aLeaseIsRenewedAndThenRevoked() async throws {
        try await withCoordination { client, name in
            let key = Key<String>(name)
            let id = try await client.withLease(timeToLive: .seconds(12)) { lease in
                try await client.put(key, "alive", lease: lease.id)
                #expect(try await client.get(key)?.lease == lease.id)
                try await waitForRenewal(of: lease.id, by: client)
                return lease.id
            }
            #expect(try await client.get(key) == nil)
            #expect(try await client.timeToLive(of: id) == nil)
            #expect(
                try await coordinationFailure { try await client.renewLease(id) }?.code
                    == .leaseLost
            )
            try await client.revokeLease(id)
        }
    }

    @Test func aLeaseThatIsNotRenewedExpires() async throws {
        try await withCoordination { client, name in
            let lease = try await client.grantLease(timeToLive: .seconds(2))
            try await eventually("its end") { try await client.timeToLive(of: lease) == nil }
            try await eventually("its removal") {
                try await coordinationFailure { try await client.put("\(name)", "", lease: lease) }?
                    .code == .notFound
            }
        }
    }

    @Test func aCancelledHolderIsRenewedUntilItsBodyEnds() async throws {
        try await withCoordination { client, name in
            let leases = EventLog<LeaseID>()
            try await cancelling { body in
                try await client.withLock(name, timeToLive: .seconds(12)) { lock in
                    leases.append(lock.lease.id)
                    try await body()
                }
            } cleanup: {
                try await waitForRenewal(of: leases.element(at: 0), by: client)
            }
            #expect(try await client.leader(of: name) == nil)
        }
    }

    private func waitForRenewal(of lease: LeaseID, by client: CoordinationClient) async throws {
        var lowest = Duration.seconds(12)
        try await eventually("a renewal") {
            let remaining = try #require(try await client.timeToLive(of: lease))
            lowest = min(lowest, remaining)
            return remaining > lowest
        }
    }

    @Test func aLateCleanupLeavesTheLockOfARetry() async throws {
        try await withCoordination { client, name in
            let earlier = try await client.withLock(name, timeToLive: .seconds(60)) { $0 }
            try await client.withLock(name, timeToLive: .seconds(60)) { lock in
                try await client.revokeLease(earlier.lease.id)
                try await client.delete(earlier.key)
                #expect(try await client.leader(of: name)?.fencingToken == lock.fencingToken)
            }
        }
    }

    @Test func holdersTakeTurnsWithGrowingTokens() async throws {
        try await withCoordination { client, name in
            let counter = Key<Int>(name + "-count")
            let tokens = EventLog<Int64>()
            try await withThrowingDiscardingTaskGroup { tasks in
                for _ in 0..<5 {
                    tasks.addTask {
                        try await client.withLock(name, timeToLive: .seconds(60)) { lock in
                            tokens.append(lock.fencingToken)
                            let count = try await client.get(counter)?.value ?? 0
                            try await client.put(counter, count + 1)
                        }
                    }
                }
            }
            #expect(try await client.get(counter)?.value == 5)
            #expect(tokens.all == Set(tokens.all).sorted())
            #expect(try await client.count(KeyRange<String>(prefix: name + "/")) == 0)
        }
    }

    @Test func aContenderThatGivesUpLeavesTheQueue() async throws {
        try await withCoordination { client, name in
            let queue = KeyRange<String>(prefix: name + "/")
            try await client.withLock(name, timeToLive: .seconds(60)) { _ in
                for timeout in [Duration.zero, .milliseconds(50)] {
                    let failure = try await coordinationFailure {
                        try await client.withLock(name, acquireTimeout: timeout) { _ in }
                    }
                    #expect(failure?.code == .lockUnavailable)
                }
                let waiter = Task { try await client.withLock(name) { _ in } }
                try await eventually("a waiter") { try await client.count(queue) == 2 }
                waiter.cancel()
                await #expect(throws: CancellationError.self) { try await waiter.value }
                #expect(try await client.count(queue) == 1)
            }
            #expect(try await client.withLock(name, acquireTimeout: .zero) { _ in 7 } == 7)
        }
    }

    @Test(arguments: [true, false])
    func aLostLockCancelsItsBodyAndFencesItsWrites(isRevoked: Bool) async throws {
        try await withCoordination { client, name in
            let locks = EventLog<DistributedLock>()
            async let outcome = coordinationFailure {
                try await client.withLock(name, timeToLive: .seconds(600)) { lock in
                    locks.append(lock)
                    // A body that ignores cancellation must not appear to succeed.
                    try? await waitForCancellation()
                }
            }
            let lock = try await locks.element(at: 0)
            let write = try KeyTransaction().when(.holding(lock)).then(.put("\(name)-data", "x"))
            #expect(try await client.commit(write).succeeded && lock.lease.isValid)
            if isRevoked {
                try await client.revokeLease(lock.lease.id)
            } else {
                try await client.delete(lock.key)
            }
            #expect(try await outcome?.code == .leaseLost)
            #expect(try await !client.commit(write).succeeded && !lock.lease.isValid)
        }
    }

    @Test func leadershipPassesToTheNextCandidate() async throws {
        try await withCoordination { client, name in
            var leaders = client.observeLeader(of: name).makeAsyncIterator()
            #expect(try await leaders.next() == .some(nil))
            let terms = EventLog<Leadership>()
            func campaign(_ value: String) -> Task<Void, any Error> {
                Task {
                    try await client.withLeadership(
                        of: name,
                        value: value,
                        timeToLive: .seconds(60)
                    ) {
                        terms.append($0)
                        try await waitForCancellation()
                    }
                }
            }
            let first = campaign("a")
            #expect(try await leaders.next()??.value == "a")
            let second = campaign("b")
            let queue = KeyRange<String>(prefix: name + "/")
            try await eventually("two candidates") { try await client.count(queue) == 2 }
            let term = try await terms.element(at: 0)
            try await term.proclaim("a2")
            #expect(try await leaders.next()??.value == "a2")
            #expect(terms.all.count == 1)

            first.cancel()
            let successor = try await leaders.next() ?? nil
            #expect(successor?.value == "b")
            #expect(try await terms.element(at: 1).fencingToken == successor?.fencingToken)
            #expect(
                try await coordinationFailure { try await term.proclaim("a3") }?.code == .leaseLost
            )
            second.cancel()
            _ = await (first.result, second.result)
            #expect(try await client.leader(of: name) == nil)
        }
    }
}
