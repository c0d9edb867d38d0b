internal import CoreMetrics
internal import MartletModel
internal import MartletResilience
public import ServiceLifecycle
internal import Synchronization

/// The limits of a ``NearCache``.
public struct NearCacheLimits: Sendable, Equatable {
    /// The most keys to keep; the least recently used ones are evicted.
    public var count: Int

    /// The most bytes of keys and encoded values to keep.
    public var bytes: Int

    /// How long a key is kept after it was read, which bounds staleness in any case.
    public var timeToLive: Duration

    /// Creates limits.
    ///
    /// - Parameters:
    ///   - count: The most keys to keep.
    ///   - bytes: The most bytes of keys and encoded values to keep.
    ///   - timeToLive: How long a key is kept after it was read.
    public init(count: Int = 10_000, bytes: Int = 64 << 20, timeToLive: Duration = .seconds(60)) {
        self.count = count
        self.bytes = bytes
        self.timeToLive = timeToLive
    }
}

/// An in-process cache of a range's keys, which a watch invalidates.
///
/// It also remembers that a key is missing. Other clients' writes show as soon as the watch reports
/// them, and writes through the cache show at once. While the watch is not connected, the cache is empty
/// and every read goes to the server.
public final class NearCache<Value: Sendable>: Service, Sendable {
    /// Counts of a cache's reads and contents.
    public struct Statistics: Sendable, Equatable {
        /// The reads that were served from memory.
        public var hits: Int

        /// The reads that went to the server.
        public var misses: Int

        /// The keys that are cached now.
        public var count: Int
    }

    private let client: CoordinationClient
    private let range: KeyRange<Value>
    private let timeToLive: Duration
    private let state: Mutex<CacheState<KeyEntry<Value>?>>
    private let isRunning = Atomic(false)
    private let hitCount = Atomic(0)
    private let missCount = Atomic(0)
    private let hitCounter: Counter
    private let missCounter: Counter

    /// Creates a cache, which stores nothing until ``run()`` is running.
    ///
    /// - Parameters:
    ///   - range: The keys to cache.
    ///   - client: The client that reads and watches them.
    ///   - limits: How much to keep, and for how long.
    public init(
        of range: KeyRange<Value>,
        client: CoordinationClient,
        limits: NearCacheLimits = NearCacheLimits()
    ) {
        self.client = client
        self.range = range
        timeToLive = min(limits.timeToLive, .seconds(Int32.max))
        state = Mutex(CacheState(countMax: limits.count, bytesMax: limits.bytes))
        hitCounter = client.channel.telemetry.counter("cache.reads", [("result", "hit")])
        missCounter = client.channel.telemetry.counter("cache.reads", [("result", "miss")])
    }

    /// The counts of reads since the cache was created, and of its current contents.
    public var statistics: Statistics {
        Statistics(
            hits: hitCount.load(ordering: .relaxed),
            misses: missCount.load(ordering: .relaxed),
            count: state.withLock { $0.count }
        )
    }

    /// Watches the range until graceful shutdown or cancellation.
    ///
    /// - Throws: ``MartletError`` if the range may not be watched, or the cache is running already.
    public func run() async throws {
        do {
            try await cancelWhenGracefulShutdown { try await self.watch() }
        } catch {
            guard error is CancellationError else { throw error }
        }
    }

    /// Reads a key from memory, or else from the server.
    ///
    /// - Parameter key: A key in the cache's range; the range's codec decodes its value.
    /// - Returns: The entry, or nil if the key does not exist.
    /// - Throws: ``MartletError`` if the key is outside the range, the read fails or the value cannot be
    ///   decoded.
    public func get(_ key: Key<Value>) async throws -> KeyEntry<Value>? {
        let name = key.slice
        guard range.contains(name) else {
            throw MartletError(.invalidArgument, "key '\(key.name)' is outside the cache's range")
        }
        let now = ContinuousClock.now
        switch state.withLock({ $0.lookUp(name, at: now) }) {
        case .hit(let entry):
            hitCount.add(1, ordering: .relaxed)
            hitCounter.increment()
            return entry
        case .miss(let ticket):
            missCount.add(1, ordering: .relaxed)
            missCounter.increment()
            return try await load(name, ticket: ticket, expiry: now + timeToLive)
        }
    }

    /// Stores a value on the server, and evicts the key so that the next read sees it.
    ///
    /// - Parameters:
    ///   - key: The key.
    ///   - value: Its new value.
    /// - Throws: ``MartletError``; see ``MartletError/isOutcomeUnknown``.
    public func put(_ key: Key<Value>, _ value: Value) async throws {
        defer { invalidate(key) }
        try await client.put(key, value)
    }

    /// Deletes a key on the server, and evicts it.
    ///
    /// - Parameter key: The key.
    /// - Throws: ``MartletError``; see ``MartletError/isOutcomeUnknown``.
    public func delete(_ key: Key<Value>) async throws {
        defer { invalidate(key) }
        try await client.delete(key)
    }

    /// Evicts a key, so that the next read sees a write that was made without the cache.
    ///
    /// - Parameter key: The key.
    public func invalidate(_ key: Key<Value>) { state.withLock { $0.invalidate(key.slice) } }

    func watch() async throws {
        guard !isRunning.exchange(true, ordering: .acquiring) else {
            throw MartletError(.invalidArgument, "the cache is running already")
        }
        defer {
            state.withLock { $0.isWatching = false }
            isRunning.store(false, ordering: .releasing)
        }
        let (key, end) = range.bounds
        let request = WatchCreateRequest(key: key, rangeEnd: end)
        var feed = WatchFeed(client.channel, request)
        while true {
            switch try await feed.next() {
            case .connected: state.withLock { $0.isWatching = true }
            case .disconnected: state.withLock { $0.isWatching = false }
            case .events(let events):
                state.withLock { state in
                    for event in events { state.invalidate(event.kv?.key ?? .empty) }
                }
            case .compacted:
                state.withLock { $0.isWatching = false }
                feed = WatchFeed(client.channel, request)
            }
        }
    }

    private func load(
        _ key: ByteSlice,
        ticket: UInt64,
        expiry: ContinuousClock.Instant
    ) async throws -> KeyEntry<Value>? {
        do {
            let response = try await client.channel.range(RangeRequest(key: key))
            let entry = try response.kvs.first.map { try KeyEntry($0, range.codec) }
            let item = CacheState<KeyEntry<Value>?>.Item(
                value: entry,
                revision: response.header?.revision ?? 0,
                expiry: expiry
            )
            let bytes = key.count + (response.kvs.first?.value.count ?? 0)
            state.withLock { $0.finish(ticket, of: key, with: item, bytes: bytes) }
            return entry
        } catch {
            state.withLock { $0.finish(ticket, of: key, with: nil, bytes: 0) }
            throw error
        }
    }
}

extension CoordinationClient {
    /// Runs `body` with a near cache of a range.
    ///
    /// - Parameters:
    ///   - range: The keys to cache.
    ///   - limits: How much to keep, and for how long.
    ///   - body: Uses the cache.
    /// - Returns: The result of `body`.
    /// - Throws: The errors of `body`, and ``MartletError`` if the range may not be watched.
    public func withCache<Value, Result: Sendable>(
        of range: KeyRange<Value>,
        limits: NearCacheLimits = NearCacheLimits(),
        _ body: @escaping @Sendable (NearCache<Value>) async throws -> Result
    ) async throws -> Result {
        let cache = NearCache(of: range, client: self, limits: limits)
        return try await supervise(by: [{ try await cache.watch() }]) { try await body(cache) }
    }
}
