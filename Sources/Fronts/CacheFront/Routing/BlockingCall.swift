internal import MartletCacheStore
internal import MartletFormats
internal import MartletModel
internal import MartletNodeRuntime

/// A blocking command on its receiving node, which repeats it until it is served or its time is up.
final class BlockingCall {
    /// How long a home holds a reply back; each attempt is authorized and routed anew.
    private static let holdMilliseconds: UInt64 = 2_000

    /// What is sent next.
    private(set) var attempt: Operation

    /// The command, while `attempt` only finds the end of its streams.
    private var unpinned: Operation?
    private let id: UInt64
    private(set) var isRepeated = false

    /// One attempt follows the deadline, because a held reply misses the writes at a key's new home.
    private(set) var isLastAttempt: Bool = false

    /// Whether the attempt has reserved memory for a reply that the one before it has found.
    var isFetching = false

    /// Nil if it waits for ever.
    private var deadline: Instant?

    /// Replaces the reply of a timeout.
    private var error: ByteSlice?

    /// Nil for a command that does not block; an invalid timeout is reported by its execution.
    convenience init?(_ operation: Operation, at now: Moment, id: @autoclosure () -> UInt64) {
        guard
            let timeout = try? operation.command.blockingTimeout(
                in: operation.request,
                now: now.milliseconds
            )
        else { return nil }
        self.init(operation, timeout: timeout, at: now, id: id())
    }

    private init(_ operation: Operation, timeout: Int64, at now: Moment, id: UInt64) {
        let pinning = operation.pinning
        (attempt, unpinned, self.id) = (
            pinning ?? operation, pinning == nil ? nil : operation, id
        )
        deadline = (1..<1 << 42).contains(timeout) ? now.instant + UInt64(timeout) * 1_000_000 : nil
    }

    func wait(at now: Instant) -> Batch.Wait? {
        guard unpinned == nil else { return nil }
        let left = deadline.map { (max($0, now).number - now.number + 999_999) / 1_000_000 } ?? .max
        // If another client was faster, the memory returns at once; zero would give up the place in line.
        let hold: UInt64 = isFetching ? 1 : Self.holdMilliseconds
        return Batch.Wait(
            id: id,
            milliseconds: UInt16(min(left, hold)),
            isRepeated: isRepeated
        )
    }

    /// Has the command time out now.
    func end(with error: ByteSlice?, on front: CacheFront) {
        (deadline, self.error) = (.zero, error)
        release(on: front)
    }

    /// Whichever node holds the attempt back answers it, and gives up its place in line.
    func release(on front: CacheFront) {
        front.ask(BusFrame(verb: .release, words: [ByteSlice(String(id))])) { _ in }
    }

    /// Returns the client's reply, or nil if there is another attempt.
    func conclude(_ reply: ByteSlice, in version: RESPVersion, at now: Instant) -> ByteSlice? {
        if let command = unpinned.take() {
            guard let pinned = command.pinned(by: reply) else { return reply }
            attempt = pinned
            return nil
        }
        guard attempt.waits(after: reply, isRepeated: isRepeated) else { return reply }
        isRepeated = true
        guard let deadline, now >= deadline,
            deadline == .zero || exchange(&isLastAttempt, with: true)
        else { return nil }
        return error ?? RESPWriter.encode(version) { $0.nullArray() }
    }
}

extension CacheFront {
    /// Precedes the execution of a batch on this node; the returned completion delays the reply of one that waits.
    func holding(
        _ batch: Batch,
        _ completion: @escaping (BatchResult) -> Void
    ) -> (BatchResult) -> Void {
        guard let wait = batch.wait, let operation = batch.operations.first else {
            return completion
        }
        let blocked = node.audience.blocked
        blocked.enter(wait.id, for: operation, of: batch.tenant)
        return { [unowned self] result in
            if case .needsMemory = result {
                // It keeps its place in line, like a command that has been woken.
                blocked.hold(wait.id, until: .zero) {}
                return completion(result)
            }
            let reply = result.separateReplies.first
            guard let reply, wait.milliseconds > 0,
                operation.waits(after: reply, isRepeated: wait.isRepeated)
            else {
                blocked.leave(wait.id, hasSucceeded: reply?.isErrorReply == false)
                return completion(result)
            }
            let (number, post) = (store { _ in completion(result) }, router.poster)
            blocked.hold(wait.id, until: node.now().instant + UInt64(wait.milliseconds) * 1_000_000)
            {
                post { $0.complete(number, .done) }
            }
        }
    }
}
