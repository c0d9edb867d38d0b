internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletModel
internal import NIOCore
internal import Synchronization

/// Sends a load loop's operations on one connection, with no task, promise or allocation per request.
final class LoadSession: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// When any session of a load last received a response.
    final class Progress: Sendable {
        fileprivate let time = Atomic<UInt64>(0)
    }

    /// How long a session waits for a response while no other session receives one either.
    private static let patienceNanoseconds: UInt64 = 10_000_000_000

    /// Waking a thread more often would cost more than the accuracy is worth.
    private static let pauseNanosecondsMin: UInt64 = 50_000

    private let http = HTTP2Connection(role: .client)
    private var template: RequestTemplate
    private var request: RepeatedRequest
    private var underWay: LoadSlots
    private let progress: Progress
    private var context: ChannelHandlerContext?

    /// Timers are rounded up to a multiple of this, so that the sessions of a thread wake together.
    private let timerGrain: UInt64
    private var hasTimer = false

    /// Both are nil before and after the run.
    private var loop: LoadLoop?
    private var whenEnded: EventLoopPromise<LoadReport>?

    private var report = LoadReport()
    private var now: UInt64 = 0

    /// Since when requests have been in flight without a break.
    private var busySince: UInt64 = 0

    init(_ load: KVLoad, _ template: RequestTemplate, authority: String, _ progress: Progress) {
        self.template = template
        self.progress = progress
        var head = OutgoingRequest(
            path: ByteSlice(template.method.path),
            authority: ByteSlice(authority)
        )
        head.fields = load.keyspace.map { [HeaderField("martlet-keyspace", ByteSlice($0))] } ?? []
        let bearer = load.access.token.map {
            [HeaderField("authorization", ByteSlice("Bearer " + $0.text))]
        }
        head.secrets = load.token.map { [HeaderField("token", $0)] } ?? bearer ?? []
        request = RepeatedRequest(head)
        underWay = LoadSlots(limit: load.outstanding)
        let interval = 1e9 * Double(load.threads) / (load.workload.rate ?? 1)
        timerGrain = interval < Double(Self.pauseNanosecondsMin) ? Self.pauseNanosecondsMin : 1
    }

    /// The future succeeds when every operation has a response or has been given up.
    func run(_ loop: LoadLoop, on eventLoop: any EventLoop) -> EventLoopFuture<LoadReport> {
        let promise = eventLoop.makePromise(of: LoadReport.self)
        (self.loop, whenEnded) = (loop, promise)
        now = Uptime.now
        sendDueRequests()
        watch()
        return promise.futureResult
    }

    private func sendDueRequests() {
        guard let context else { return giveUp() }
        if underWay.count == 0 { busySince = now }
        while !underWay.isFull, loop?.isDue(at: now) == true,
            let stream = http.startRequest(&request), let next = loop?.take(at: now)
        {
            underWay.begin(stream.rawValue, at: next.intended)
            http.finishRequest(stream, template.message(key: next.item))
        }
        if http.hasOutput { http.flush(to: context, as: self) }
        if loop?.isOver(at: now) == true {
            if underWay.count == 0 { finish() }
        } else if !hasTimer, let due = loop?.due, due > now {
            let time = NIODeadline.uptimeNanoseconds(
                (due + timerGrain - 1) / timerGrain * timerGrain
            )
            let timer = try? context.eventLoop.assumeIsolated().scheduleCallback(
                at: time,
                handler: self
            )
            hasTimer = timer != nil
        }
    }

    /// Gives up when a response is overdue, and otherwise checks again when it could be.
    private func watch() {
        guard let context, let due = loop?.due else { return }
        let waitingSince = underWay.count > 0 ? busySince : due
        let deadline =
            max(waitingSince, progress.time.load(ordering: .relaxed)) + Self.patienceNanoseconds
        guard Uptime.now < deadline else { return giveUp() }
        context.eventLoop.assumeIsolated().scheduleTask(deadline: .uptimeNanoseconds(deadline)) {
            self.watch()
        }
    }

    private func end(_ stream: StreamID, _ status: GRPCStatusCode?) {
        guard let slot = underWay.end(stream.rawValue), let start = loop?.start else { return }
        let status = status ?? .unknown
        if status == .ok, slot.received >= template.responseBytesMin {
            report.completed += 1
            report.latency.record(now - min(now, slot.intendedAt))
        } else {
            let code = status == .ok ? GRPCStatusCode.dataLoss : status
            report.refused[String(code.rawValue), default: 0] += 1
            report.errors += 1
        }
        report.seconds = Double(now - start) / 1e9
        progress.time.store(now, ordering: .relaxed)
    }

    private func giveUp() {
        if let unsent = loop?.abandon(at: Uptime.now) {
            report.unanswered = underWay.count + unsent
            report.errors += report.unanswered
            finish()
        }
        context?.close(promise: nil)
    }

    private func finish() {
        loop = nil
        whenEnded.take()?.succeed(report)
    }
}

extension LoadSession: NIOScheduledCallbackHandler {
    func handleScheduledCallback(eventLoop: some EventLoop) {
        hasTimer = false
        now = Uptime.now
        sendDueRequests()
    }

    func handlerAdded(context: ChannelHandlerContext) { self.context = context }

    func channelActive(context: ChannelHandlerContext) {
        sendDueRequests()
        context.fireChannelActive()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        now = Uptime.now
        unwrapInboundIn(data).withUnsafeReadableBytes {
            http.receive($0, atMilliseconds: now / 1_000_000, into: self)
        }
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        sendDueRequests()
        context.fireChannelReadComplete()
    }

    func channelInactive(context: ChannelHandlerContext) {
        self.context = nil
        giveUp()
        context.fireChannelInactive()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        context.close(promise: nil)
    }
}

extension LoadSession: HTTP2EventSink {
    func responseStarted(_ stream: StreamID, _ head: ResponseHead) {
        if head.endStream { end(stream, head.grpcStatus) }
    }

    func bodyReceived(_ stream: StreamID, _ bytes: UnsafeRawBufferPointer, endStream: Bool) {
        underWay.receive(stream.rawValue, bytes.count)
    }

    func trailersReceived(_ stream: StreamID, _ trailers: ResponseTrailers) {
        end(stream, trailers.grpcStatus)
    }

    func streamReset(_ stream: StreamID, _ code: HTTP2ErrorCode) { end(stream, nil) }

    func connectionFailed(_ failure: HTTP2Failure) { giveUp() }
}
