internal import MartletCacheStore
internal import MartletController
internal import MartletFormats
internal import MartletModel
internal import MartletNodeRuntime

/// A few commands from the node itself, which a shard executes in order without a connection.
final class LocalCall: CommandSource {
    typealias Invocation = (command: Command, arguments: [ByteSlice])

    private let front: CacheFront
    private let completion: ([Reply]) -> Void
    private var requests: ArraySlice<Request>
    private var replies: [Reply] = []

    /// Nil before the start and after the end.
    private var interpreter: Interpreter?
    private var isRunning = false

    /// `completion` gets fewer replies than commands if the login is revoked or the node stops.
    init(_ commands: [Invocation], on front: CacheFront, completion: @escaping ([Reply]) -> Void) {
        self.front = front
        self.completion = completion
        requests = commands.map { Request([$0.command.encodedName] + $0.arguments) }[...]
    }

    func start(as identity: Identity, from host: String) {
        front.noteInternalUse()
        var listener = CacheListener(isEncrypted: true, requiresPassword: false)
        listener.api = .http
        let access = SessionAccess(front, listener: listener, host: host)
        access.begin(identity)
        let number = front.register(self)
        interpreter = Interpreter(front, number: number, access: access, isPrivate: true)
        resume()
    }

    func resume() {
        guard !isRunning, let interpreter else { return }
        isRunning = true
        defer { isRunning = false }
        guard interpreter.beginBurst(certificateName: nil) else { return close() }
        defer {
            interpreter.endBurst()
            interpreter.client.claim.settle(reserved: interpreter.heldBytes)
        }
        while true {
            let progress = proceed(interpreter)
            takeReplies(of: interpreter)
            switch progress {
            case .proceeded: continue
            case .blocked: return
            case .sleeps: return front.wakeAtNextTick(interpreter.client.id)
            case .audits: return front.wakeAfterAudit(interpreter.client.id)
            case .needsInput, .logsIn, .quits: return close()
            }
        }
    }

    func wake() { resume() }

    func reviewAccess() {
        if front.isTrusted, interpreter?.access.refresh(at: front.node.now()) == false { close() }
    }

    /// It never waits for a client.
    func shedMemory(at now: Instant) {}

    func close() {
        guard let interpreter = interpreter.take() else { return }
        front.unregister(interpreter.client.id)
        interpreter.releaseMemory()
        completion(replies)
    }

    private func proceed(_ interpreter: Interpreter) -> Interpreter.Progress {
        guard !interpreter.hasSealedRound else { return interpreter.continueRound() }
        guard let request = requests.first, !front.isShuttingDown else {
            return interpreter.sealRound() ? .proceeded : .needsInput
        }
        let (progress, isConsumed) = interpreter.handle(request)
        if isConsumed { requests.removeFirst() }
        return progress
    }

    /// A key's owner encodes its replies, because they may have to cross a peer link.
    private func takeReplies(of interpreter: Interpreter) {
        guard interpreter.output.count > 0 else { return }
        var reader = ByteReader(ByteSlice(interpreter.output.slice.array))
        while let reply = try? Reply(from: &reader) { replies.append(reply) }
        interpreter.releaseOutput()
    }
}
