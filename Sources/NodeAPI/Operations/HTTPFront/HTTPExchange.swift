public import MartletController
internal import MartletEnvironment
internal import MartletNodeRuntime
internal import NIOCore
internal import Synchronization

/// What one request holds of the port's budgets, until its response has been sent.
public final class HTTPExchange: Sendable {
    typealias Socket = (channel: any Channel, pool: ConnectionPool<BudgetHolder>)

    private static let retryInterval = Duration.milliseconds(20)

    private let socket: Socket?
    private let memory: SharedBudget
    private let holder = Mutex(BudgetHolder.unauthenticated)
    private let leases = Mutex<[BudgetLease]>([])
    private let hasResponse = Atomic(false)
    private let slowReaderCheck = Mutex<RepeatedTask?>(nil)

    init(on socket: Socket?, memory: SharedBudget) {
        self.socket = socket
        self.memory = memory
    }

    /// Charges the connection, and the memory that is reserved from now on, to `owner`.
    public func attribute(to owner: BudgetHolder) {
        holder.withLock { $0 = owner }
        if let socket { socket.pool.noteUse(of: socket.channel, by: owner) }
    }

    /// Runs `body` on Swift's shared threads, where long work does not delay the connection's shard.
    public func offEventLoop<Value>(
        if isNeeded: Bool = true,
        _ body: () async throws -> Value
    ) async rethrows -> Value {
        guard isNeeded, socket != nil else { return try await body() }
        return try await withTaskExecutorPreference(globalConcurrentExecutor) { try await body() }
    }

    /// Reserves memory until the route has returned its response; false if the holder gets no room in time.
    func reserve(_ byteCount: Int, within limit: Duration) async -> Bool {
        let (deadline, holder) = (Runtime.now + limit, holder.withLock { $0 })
        while true {
            if let lease = memory.lease(counted(byteCount), for: holder) {
                leases.withLock { $0.append(lease) }
                return true
            }
            guard Runtime.now < deadline,
                (try? await Runtime.sleep(for: Self.retryInterval)) != nil
            else { return false }
        }
    }

    /// Replaces the request's reservations by one for its response, unless that has been done.
    ///
    /// Returns false, and reserves nothing, if the response `isOptional`, exceeds those, and finds no room.
    public func reserveResponse(_ byteCount: Int, isOptional: Bool) -> Bool {
        guard !hasResponse.exchange(true, ordering: .relaxed) else { return true }
        let isReserved = counted(byteCount) <= leases.withLock { $0.reduce(0) { $0 + $1.amount } }
        release()
        guard byteCount > HTTPLimits.smallResponseBytes else { return true }
        let holder = holder.withLock { $0 }
        // Metrics are read without a login, and are needed most when others have filled the budget.
        let isOnlyPage = holder == .unauthenticated && memory.held(by: holder) == 0
        guard !isOptional || isReserved || isOnlyPage || memory.available(to: holder) > 0 else {
            return false
        }
        let lease = BudgetLease(counted(byteCount), of: memory, for: holder)
        leases.withLock { $0 = [lease] }
        closeIfSlow(whileShortFor: holder)
        return true
    }

    private func closeIfSlow(whileShortFor holder: BudgetHolder) {
        guard let channel = socket?.channel else { return }
        let (loop, interval) = (channel.eventLoop, HTTPLimits.slowReaderTimeout)
        let check = loop.scheduleRepeatedTask(initialDelay: interval, delay: interval) {
            [memory] _ in
            if memory.available(to: holder) <= 0 { channel.close(promise: nil) }
        }
        slowReaderCheck.withLock { $0 = check }
    }

    /// Returns when the client has closed its side of the connection, and throws when the task is cancelled.
    public func waitForDisconnect() async throws {
        while try await !isDisconnected() { try await Runtime.sleep(for: .milliseconds(200)) }
    }

    private func isDisconnected() async throws -> Bool {
        guard let channel = socket?.channel else { return false }
        return try await channel.eventLoop.submit {
            let handler = try? channel.pipeline.syncOperations.handler(
                type: ConnectionCloseHandler.self
            )
            return handler?.isInputClosed ?? true
        }.get()
    }

    /// Waits until the socket has taken a response that holds memory or has filled its buffer, or has closed.
    func waitUntilSent() async {
        guard let channel = socket?.channel, !channel.isWritable || leases.withLock({ !$0.isEmpty })
        else { return }
        let sent = channel.eventLoop.flatSubmit { () -> EventLoopFuture<Void> in
            let context = try? channel.pipeline.syncOperations.context(
                handlerType: ConnectionCloseHandler.self
            )
            return context?.writeAndFlush(NIOAny(ByteBuffer()))
                ?? channel.eventLoop.makeSucceededVoidFuture()
        }
        try? await sent.get()
    }

    func release() {
        leases.withLock { $0 = [] }
        slowReaderCheck.withLock { $0.take() }?.cancel()
    }

    /// On a small node the largest request must neither be impossible nor leave other tenants no room.
    private func counted(_ byteCount: Int) -> Int { min(byteCount, memory.limit / 3) }
}
