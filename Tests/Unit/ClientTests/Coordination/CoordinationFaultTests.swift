import Testing

@testable import MartletClient
@testable import MartletCoordination

/// Faults between the client and a healthy server.
@Suite(.sharedCluster) struct CoordinationFaultTests {
    @Test func aWriteWithoutAResponseIsNotRepeated() async throws {
        try await withCoordination { observer, name in
            try await FaultyProxy.withClient(failsOver: true) { client, proxy in
                let key = Key<String>(name)
                proxy.mode = .discardingResponses
                async let outcome = coordinationFailure { try await client.put(key, "once") }
                try await eventually("the write") { try await observer.get(key) != nil }
                proxy.dropConnections()
                // No failure only if a slow start has made the client bypass the proxy.
                if let failure = try await outcome {
                    #expect(failure.isOutcomeUnknown && !failure.isSafeToRetry)
                }
                #expect(try await client.get(key)?.version == 1)
            }
        }
    }

    @Test func aReadLeavesAFrozenNode() async throws {
        try await FaultyProxy.withClient(failsOver: true) { client, proxy in
            proxy.mode = .frozen
            let entry = try await client.get(uniqueName())
            #expect(entry == nil)
        }
    }

    @Test(arguments: [true, false])
    func aWatchResumesWithoutGapsOrDuplicates(isFrozen: Bool) async throws {
        try await withCoordination { writer, name in
            try await FaultyProxy.withClient(failsOver: true) { client, proxy in
                let key = Key<Int>(name)
                var events = try await client.watch(key).makeAsyncIterator()
                try await writer.put(key, 1)
                #expect(try await events.next()?.value == 1)
                proxy.mode = .frozen
                for value in 2...4 { try await writer.put(key, value) }
                if !isFrozen { proxy.dropConnections() }
                for value in 2...4 { #expect(try await events.next()?.value == value) }
                try await writer.put(key, 5)
                #expect(try await events.next()?.value == 5)
            }
        }
    }

    @Test func aLeaseOutlivesAFrozenNode() async throws {
        try await FaultyProxy.withClient(failsOver: true) { client, proxy in
            try await client.withLease { lease in
                proxy.mode = .frozen
                var lowest = lease.remaining
                try await eventually("a renewal") {
                    let remaining = lease.remaining
                    lowest = min(lowest, remaining)
                    return remaining > lowest
                }
            }
        }
    }

    @Test func aHolderThatCannotRenewStopsAndIsSucceeded() async throws {
        try await withCoordination { rival, name in
            try await FaultyProxy.withClient(failsOver: false) { client, proxy in
                let locks = EventLog<DistributedLock>()
                let holder = Task {
                    // On a loaded machine, so short a lease may be lost before the body starts.
                    while locks.all.isEmpty {
                        let failure = try await coordinationFailure {
                            try await client.withLock(name, timeToLive: .seconds(2)) { lock in
                                proxy.mode = .frozen
                                locks.append(lock)
                                try await waitForCancellation()
                            }
                        }
                        #expect(failure?.code == .leaseLost)
                    }
                }
                let old = try await locks.element(at: 0)
                try await rival.withLock(name, timeToLive: .seconds(60)) { lock in
                    #expect(!old.lease.isValid && lock.fencingToken > old.fencingToken)
                }
                try await holder.value
            }
        }
    }

    @Test func aCacheIsEmptyWhileItsWatchIsDown() async throws {
        try await FaultyProxy.withClient(failsOver: false) { client, proxy in
            let range = KeyRange<Int>(prefix: uniqueName() + "/")
            let cache = NearCache(of: range, client: client)
            let service = Task { try await cache.run() }
            try await eventually("a cached key") {
                try await cache.get(range["a"]) == nil && cache.statistics.count == 1
            }
            proxy.mode = .frozen
            proxy.dropConnections()
            try await eventually("an empty cache") { cache.statistics.count == 0 }
            service.cancel()
            try await service.value
        }
    }
}
