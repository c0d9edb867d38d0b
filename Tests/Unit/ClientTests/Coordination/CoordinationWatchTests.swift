import MartletClient
import Testing

@Suite(.sharedCluster) struct CoordinationWatchTests {
    @Test func aWatchSeesEveryChangeAfterItsCreation() async throws {
        try await withCoordination { client, name in
            let range = KeyRange<Int>(prefix: name + "/")
            try await client.put(range["a"], 0)
            let watch = try await client.watch(range, includingPrevious: true)
            let both = try KeyTransaction().then(.put(range["a"], 1), .put(range["b"], 2))
            let revision = try await client.commit(both).revision
            try await client.put("\(name)/c", "not a number")
            try await client.delete(range["a"])

            var events: [WatchEvent<Int>] = []
            for try await event in watch.prefix(4) { events.append(event) }
            #expect(events.map(\.key.name) == ["a", "b", "c", "a"].map { "\(name)/\($0)" })
            #expect(events.map(\.kind) == [.put, .put, .put, .delete])
            #expect(events.map(\.isLastInRevision) == [false, true, true, true])
            #expect(
                try [events[0].previous?.value, events[0].value, events[3].value] == [0, 1, nil]
            )
            #expect(throws: MartletError.self) { try events[2].value }

            var replay = try await client.watch(range["b"], from: revision).makeAsyncIterator()
            #expect(try await replay.next()?.revision == revision)
        }
    }

    @Test func aStalledReaderHoldsUpNothingAndMissesNothing() async throws {
        try await withCoordination { client, name in
            let key = Key<[UInt8]>(name)
            var events = try await client.watch(key).makeAsyncIterator()
            try await client.put(key, [])
            #expect(try await events.next()?.entry?.version == 1)
            // More than the client buffers.
            for _ in 0..<7 { try await client.put(key, [UInt8](repeating: 7, count: 1 << 20)) }
            try await client.withLock(name) { _ in }
            try await client.delete(key)
            for version in Int64(2)...8 {
                #expect(try await events.next()?.entry?.version == version)
            }
            #expect(try await events.next()?.kind == .delete)
        }
    }

    @Test func observingStartsWithTheCurrentValue() async throws {
        try await withCoordination { client, name in
            let key = Key<Int>(name)
            var states = client.observe(key).makeAsyncIterator()
            #expect(try await states.next()?.kind == .delete)
            try await client.put(key, 1)
            try await client.put(key, 2)
            #expect(try await states.next()?.value == 2)
            try await client.delete(key)
            #expect(try await states.next()?.kind == .delete)
        }
    }

    @Test func cancellationEndsAWatch() async throws {
        try await withCoordination { client, name in
            let watch = try await client.watch(Key<String>(name))
            let seen = EventLog<Int64>()
            let reader = Task { for try await event in watch { seen.append(event.revision) } }
            #expect(try await client.put("\(name)", "") == seen.element(at: 0))
            reader.cancel()
            await #expect(throws: CancellationError.self) { try await reader.value }
        }
    }

    @Test func aCacheIsInvalidatedByOtherWriters() async throws {
        try await withCoordination { client, name in
            let range = KeyRange<Int>(prefix: name + "/")
            try await client.withCache(of: range, limits: NearCacheLimits(count: 2)) { cache in
                try await eventually("a cached absence") {
                    try await cache.get(range["a"]) == nil && cache.statistics.hits > 0
                }
                try await client.put(range["a"], 1)
                try await eventually("the new value") {
                    try await cache.get(range["a"])?.value == 1
                }
                for value in 2...5 {
                    try await cache.put(range["a"], value)
                    #expect(try await cache.get(range["a"])?.value == value)
                }
                for suffix in ["b", "c", "d"] { _ = try await cache.get(range[suffix]) }
                #expect(cache.statistics.count <= 2)
                let outside = try await coordinationFailure { try await cache.get(Key<Int>(name)) }
                #expect(outside?.code == .invalidArgument)
            }
        }
    }
}
