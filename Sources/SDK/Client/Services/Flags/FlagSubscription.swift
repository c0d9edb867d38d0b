#if canImport(FoundationEssentials)
internal import FoundationEssentials
#else
internal import Foundation
#endif
internal import CoreMetrics
internal import Logging
internal import MartletClientCore
internal import MartletModel
internal import MartletResilience
public import MartletServiceModel
public import ServiceLifecycle
internal import Synchronization

/// A local copy of a flag set, which follows the cluster's changes and evaluates flags without a request.
///
/// While the cluster is unreachable or denies access, it keeps the last definition. Use
/// ``FlagsClient/withSubscription(to:fallback:_:)``, or run it in a `ServiceGroup`.
public final class FlagSubscription: Service, Sendable {
    /// How long a node holds each poll, which also bounds how long a node that is cut off goes unnoticed.
    private static let pollDuration = Duration.seconds(10)

    /// The least time between polls that bring no change, as while a node shuts down.
    private static let idlePollIntervalMin = Duration.milliseconds(200)

    /// The pause after a failure that somebody has to repair.
    private static let permanentFailurePause = Duration.seconds(5)

    private struct State {
        var current: FlagSet?

        /// Nil until the first response.
        var tag: String?
        var failure: MartletError?
        var readers: [UInt64: AsyncStream<FlagSet?>.Continuation] = [:]
        var lastReader: UInt64 = 0
        var hasEnded = false
    }

    /// The name of the flag set.
    public let name: String

    private let client: ServicesClient
    private let fallback: FlagDefinition?
    private let state = Mutex(State())
    private let isRunning = Atomic(false)
    private let staleGauge: Gauge

    /// Creates a subscription, which has only the fallback's flags until ``run()`` or ``load()`` loads the set.
    ///
    /// - Parameters:
    ///   - name: The flag set, which need not exist yet.
    ///   - client: The client that reads it.
    ///   - fallback: The flags to use until a node has responded.
    public init(
        to name: String = "default",
        client: ServicesClient,
        fallback: FlagDefinition? = nil
    ) {
        self.name = name
        self.client = client
        self.fallback = fallback
        staleGauge = client.telemetry.gauge("flags.stale", [("flag_set", name)])
    }

    /// The last version that was received; nil before the first, and if the set does not exist.
    public var current: FlagSet? { state.withLock { $0.current } }

    /// Why the last request failed, so that the flags may be out of date; nil after one has succeeded.
    public var failure: MartletError? { state.withLock { $0.failure } }

    /// The set as soon as it is loaded, and then after each change; an element is nil if it does not exist.
    ///
    /// A slow reader gets only the newest version. The stream ends when the subscription does.
    public var updates: AsyncStream<FlagSet?> {
        let (stream, reader) = AsyncStream.makeStream(
            of: FlagSet?.self,
            bufferingPolicy: .bufferingNewest(1)
        )
        let id: UInt64? = state.withLock { state in
            if state.tag != nil { reader.yield(state.current) }
            guard !state.hasEnded else { return nil }
            state.lastReader += 1
            state.readers[state.lastReader] = reader
            return state.lastReader
        }
        guard let id else {
            reader.finish()
            return stream
        }
        reader.onTermination = { [weak self] _ in self?.removeReader(id) }
        return stream
    }

    /// Evaluates a flag, and returns its value.
    ///
    /// - Parameters:
    ///   - key: The flag.
    ///   - defaultValue: The result if the flag is missing or disabled, selects no variant, or has
    ///     another type. Its type may be `Bool`, `String`, a number, or anything that JSON decodes to.
    ///   - context: What the targeting rules read.
    /// - Returns: The value of the selected variant, or `defaultValue`.
    public func value<Value: Decodable>(
        of key: String,
        default defaultValue: Value,
        context: FlagContext = FlagContext()
    ) -> Value {
        guard let value = evaluate(key, context: context).value else { return defaultValue }
        if case .bool(let flag) = value, let flag = flag as? Value { return flag }
        if case .string(let text) = value, let text = text as? Value { return text }
        return (try? JSONDecoder().decodeScreened(Value.self, from: value.json())) ?? defaultValue
    }

    /// Evaluates a flag.
    ///
    /// - Parameters:
    ///   - key: The flag.
    ///   - context: What the targeting rules read.
    /// - Returns: The variant and the reason for it, or why there is none.
    public func evaluate(_ key: String, context: FlagContext = FlagContext()) -> FlagEvaluation {
        let definition = state.withLock { $0.tag == nil ? fallback : $0.current?.definition }
        return definition?.evaluate(key, context: context, timestamp: Date().milliseconds / 1_000)
            ?? .notFound(key)
    }

    /// Reads the set once, so that an application can start with its current flags.
    ///
    /// It does nothing if the set has been loaded.
    ///
    /// - Throws: ``MartletError`` if no node responds in time, or access is denied.
    public func load() async throws {
        guard state.withLock({ $0.tag }) == nil else { return }
        _ = try await poll(after: nil)
    }

    /// Follows the set until graceful shutdown or cancellation.
    ///
    /// - Throws: ``MartletError`` if the first request is rejected, or the subscription is running already.
    public func run() async throws {
        do {
            try await cancelWhenGracefulShutdown { try await self.follow() }
        } catch {
            guard error is CancellationError else { throw error }
        }
    }

    func follow() async throws {
        guard !isRunning.exchange(true, ordering: .relaxed) else {
            throw MartletError(.invalidArgument, "a flag subscription can run only once")
        }
        defer { end() }
        var failures = 0
        while true {
            let (start, tag) = (ContinuousClock.now, state.withLock { $0.tag })
            do {
                let isChanged = try await Deadline.ignoringInherited { try await poll(after: tag) }
                failures = 0
                if !isChanged { try await Task.sleep(until: start + Self.idlePollIntervalMin) }
            } catch {
                guard let failure = error as? MartletError, failure.code != .closed,
                    failure.isRetryable || tag != nil
                else { throw error }
                failures += 1
                if failure.isRetryable {
                    try await client.pause(afterFailures: failures)
                } else {
                    try await Task.sleep(for: Self.permanentFailurePause)
                }
            }
        }
    }

    /// Returns whether the set has changed; without a tag, or after a failure, the node responds at once.
    private func poll(after tag: String?) async throws -> Bool {
        var request = ServiceRequest("flags.poll", .get, try FlagsClient.path(name) + ["changes"])
        if let tag {
            request.headers["If-None-Match"] = tag
            request.wait = failure == nil ? Self.pollDuration : .zero
        }
        do {
            let response = try await client.send(request)
            if response.status != 304 {
                guard let newTag = response.headers["etag"] else {
                    throw MartletError(.invalidResponse, "the response has no ETag")
                }
                let set = try response.flagValue {
                    try $0["flag_set"].map { try FlagSet(json: $0) }
                }
                publish(set, tag: newTag, replacing: tag)
            }
            report(nil)
            return response.status != 304
        } catch {
            if let failure = error as? MartletError { report(failure) }
            throw error
        }
    }

    /// `load()` and `run()` may race for the first response, and the slower one must not undo a change.
    private func publish(_ set: FlagSet?, tag: String, replacing old: String?) {
        let readers: [AsyncStream<FlagSet?>.Continuation] = state.withLock { state in
            guard state.tag == old else { return [] }
            state.current = set
            state.tag = tag
            return Array(state.readers.values)
        }
        for reader in readers { reader.yield(set) }
    }

    private func report(_ failure: MartletError?) {
        let hadFailed: Bool = state.withLock { state in
            defer { state.failure = failure }
            return state.failure != nil
        }
        staleGauge.record(failure == nil ? 0 : 1)
        if let failure, !hadFailed {
            client.logger.warning(
                "cannot follow the flag set; keeping its last definition",
                metadata: ["flag_set": "\(name)", "error": "\(failure)"]
            )
        } else if failure == nil, hadFailed {
            client.logger.info("following the flag set again", metadata: ["flag_set": "\(name)"])
        }
    }

    private func removeReader(_ id: UInt64) {
        // The continuation is released outside the lock.
        _ = state.withLock { $0.readers.removeValue(forKey: id) }
    }

    private func end() {
        let readers: [AsyncStream<FlagSet?>.Continuation] = state.withLock { state in
            state.hasEnded = true
            return Array(state.readers.values)
        }
        for reader in readers { reader.finish() }
    }
}
