internal import MartletHost
internal import MartletModel
internal import MartletPeerWire
internal import NIOCore
internal import NIOSSL

/// The accepted connection's handler: answers a hello, delivers frames, answers pings.
final class PeerReceiver: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer
    typealias Lane = (number: Int, siblings: AcceptedLanes)

    private enum State {
        /// Becomes `receiving`, `examining` or `answeringQuery` with a valid hello, or `closed`.
        case awaitingHello

        /// Further input is ignored until the joining node closes the connection.
        case answeringQuery

        /// A node that is not a peer was accepted until its first heartbeat; nothing is delivered.
        case examining(NodeID)

        case receiving(PeerHello)
        case closed
    }

    private let office: InboundConnectionState

    /// Nil on a plain-text connection.
    private var tls: NIOSSLServerHandler?
    private var state = State.awaitingHello
    private var assembler = FrameAssembler()
    private var lastHeard = NIODeadline.now()
    private var watch: RepeatedTask?

    /// Nil once the peer is admitted.
    private var screen: PeerScreen?

    /// Nil on lane 0, which has `offered` the others instead.
    private let lane: Lane?
    private var offered: AcceptedLanes?

    init(_ office: InboundConnectionState, lane: Lane? = nil) {
        self.office = office
        self.lane = lane
        screen = lane == nil ? PeerScreen() : nil
    }

    /// Puts TLS before this handler, which must be in the channel's pipeline and have had no input.
    func secure(_ channel: any Channel, with peerTLS: PeerTLS) throws {
        let session = peerTLS.acceptingHandler()
        try channel.pipeline.syncOperations.addHandler(session, position: .before(self))
        tls = session
    }

    /// Keeps the end of the connection from being reported.
    func ignoreClosing() { state = .closed }

    func channelActive(context: ChannelHandlerContext) {
        let bound = NIOLoopBound((self, context), eventLoop: context.eventLoop)
        lastHeard = .now()
        watch = context.eventLoop.scheduleRepeatedTask(
            initialDelay: office.timings.ping,
            delay: office.timings.ping
        ) { _ in
            let (receiver, context) = bound.value
            receiver.closeIfSilent(context)
        }
        context.fireChannelActive()
    }

    func channelInactive(context: ChannelHandlerContext) {
        watch?.cancel()
        state = .closed
        context.fireChannelInactive()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if case .closed = state { return }
        var bytes = unwrapInboundIn(data).readableBytesView
        if case .awaitingHello = state { receiveHello(in: &bytes, context) }
        switch state {
        case .receiving(let hello):
            if let refusal = hello.versionRefusal(speaking: office.versions) {
                return close(context, "\(refusal)")
            }
            receiveFrames(in: &bytes, from: hello.source, context)
        case .examining(let node): receiveFrames(in: &bytes, from: node, context)
        case .awaitingHello, .answeringQuery, .closed: return
        }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        close(context, NetworkErrorText.sentence(of: error))
    }

    private func receiveHello(in bytes: inout ByteBufferView, _ context: ChannelHandlerContext) {
        do throws(PeerRefusal) {
            guard let hello = try assembler.hello(from: &bytes) else { return }
            if hello.isMemberQuery, let roster = office.roster {
                return answerQuery(with: roster, context)
            }
            if office.formerClusters.contains(hello.cluster), hello.target == office.own {
                // The node believes a verdict only if it comes from its own cluster.
                answer(hello, .removed, as: hello.cluster, context)
                throw .removedNode(hello.source, by: office.own)
            }
            if let mismatch = office.tls?.mismatch(of: tls?.peerCertificate, with: hello.source) {
                return close(context, mismatch)
            }
            if let host = office.host(of: hello.source), !hasCertificate(for: [host], context) {
                return close(
                    context,
                    "the certificate of node \(hello.source.hex) does not name '\(host)'"
                )
            }
            if lane == nil, office.shouldExamine(hello) {
                state = .examining(hello.source)
                return answer(hello, .welcome, as: hello.cluster, context)
            }
            let verdict = office.verdict(on: hello.source)
            if let lane, lane.siblings.node != hello.source {
                return close(context, "node \(hello.source.hex) opened a lane of another node")
            }
            if lane == nil, verdict == .welcome {
                offered = office.offerLanes(to: hello.source, on: context.channel)
            }
            answer(hello, verdict, context)
            try hello.check(
                cluster: office.cluster,
                own: office.own,
                dialled: nil,
                speaking: office.versions
            )
            switch verdict {
            case .welcome: break
            case .unknown: throw .unknownNode(hello.source, to: office.own)
            case .removed: throw .removedNode(hello.source, by: office.own)
            }
            state = .receiving(hello)
            if let lane { return lane.siblings.assign(context.channel, to: lane.number) }
            office.assign(context.channel, to: hello.source)
            office.noteHello(from: hello.source)
        } catch {
            close(context, "\(error)")
        }
    }

    private func answerQuery(
        with roster: () -> EventLoopFuture<(MemberRoster, String)?>,
        _ context: ChannelHandlerContext
    ) {
        guard hasCertificate(for: office.hosts, context) else {
            return close(
                context,
                "the certificate of a joining node names neither a member's host nor its source address"
            )
        }
        state = .answeringQuery
        let bound = NIOLoopBound((self, context), eventLoop: context.eventLoop)
        roster().hop(to: context.eventLoop).whenSuccess { known in
            let (receiver, context) = bound.value
            guard case .answeringQuery = receiver.state else { return }
            guard let (roster, settings) = known else {
                return receiver.close(context, "the member list is not available yet")
            }
            let office = receiver.office
            let target = settings.isEmpty ? NodeID(0) : MemberQuery.settingsFollow
            let answer = PeerHello(cluster: office.cluster, source: office.own, target: target)
            var buffer = ByteBuffer(bytes: answer.encoded.array)
            buffer.writeFrame(ByteSlices(roster.encoded))
            if !settings.isEmpty { buffer.writeFrame(ByteSlices(ByteSlice(settings))) }
            context.writeAndFlush(receiver.wrapOutboundOut(buffer), promise: nil)
        }
    }

    /// Whether the peer's certificate names one of the hosts or its source address; true without TLS.
    ///
    /// The signature alone is not enough, because the same authority may sign client certificates.
    private func hasCertificate(for hosts: [String], _ context: ChannelHandlerContext) -> Bool {
        guard let tls, office.tls?.verifiesHost != false else { return true }
        guard let certificate = tls.peerCertificate else { return false }
        let names = CertificateNames(certificate)
        return hosts.contains(where: names.covers)
            || context.remoteAddress?.ipAddress.map(names.covers) == true
    }

    private func answer(
        _ hello: PeerHello,
        _ verdict: PeerHello.Verdict,
        as cluster: ClusterID? = nil,
        _ context: ChannelHandlerContext
    ) {
        let answer = PeerHello(
            versions: verdict == .removed ? PeerHello.spokenVersions : office.versions,
            cluster: cluster ?? office.cluster,
            source: office.own,
            target: hello.source,
            verdict: verdict
        )
        var bytes = ByteBuffer(bytes: answer.encoded.array)
        if verdict == .removed, let own = office.directories?.own {
            bytes.writeInteger(own.number, endianness: .little)
        }
        offered?.offer.write(to: &bytes)
        context.writeAndFlush(wrapOutboundOut(bytes), promise: nil)
    }

    private func receiveFrames(
        in bytes: inout ByteBufferView,
        from node: NodeID,
        _ context: ChannelHandlerContext
    ) {
        lastHeard = .now()
        var isPinged = false
        do throws(FrameTooLarge) {
            while let item = try assembler.next(from: &bytes) {
                switch item {
                case .ping: isPinged = true
                case .frame(let frame):
                    guard accept(frame, from: node, context) else { return }
                }
            }
        } catch {
            return close(context, "node \(node.hex) announced \(error)")
        }
        if isPinged { context.writeAndFlush(wrapOutboundOut(.ping), promise: nil) }
    }

    /// False if it is no frame of that node: what follows on the connection can mean anything.
    private func accept(
        _ frame: ByteSlice,
        from node: NodeID,
        _ context: ChannelHandlerContext
    ) -> Bool {
        do throws(DecodeError) {
            let source = try PeerFrameReader(frame).source
            guard source == node else {
                close(
                    context,
                    "node \(node.hex) sent a frame with the source ID of node \(source.hex)"
                )
                return false
            }
        } catch {
            close(context, "node \(node.hex) sent a corrupt frame: \(error)")
            return false
        }
        if case .examining = state {
            guard let heartbeat = PeerScreen.nodeHeartbeat(in: frame) else { return true }
            finishExamining(node, heartbeat: heartbeat, context)
            return false
        }
        switch screen?.examine(frame, from: node, office.directories) {
        case nil: office.deliver(node, frame, lane?.number ?? 0)
        case .undecided?: break
        case .admitted(let frames)?:
            screen = nil
            for frame in frames { office.deliver(node, frame, 0) }
            offered?.admission.succeed()
        case .foreign?:
            let reason =
                "ignoring node \(node.hex): it was wiped, or belongs to another cluster with the same "
                + "node names; see docs/operations/recovery.md#after-a-recovery"
            office.refused(reason, from: context.remoteAddress)
        }
        return true
    }

    /// The heartbeat can stop this node, so it counts only if the certificate is that of a node.
    private func finishExamining(
        _ node: NodeID,
        heartbeat: NodeHeartbeat,
        _ context: ChannelHandlerContext
    ) {
        let office = self.office
        let hosts = office.hosts + [office.advertisedHost].compactMap(\.self)
        if hasCertificate(for: hosts, context) {
            office.finishExamining(node, heartbeat: heartbeat)
        } else if let certificate = tls?.peerCertificate, let source = context.remoteAddress {
            // An empty directory knows no member's host name.
            CertificateNames(certificate).resolves(to: source, on: context.eventLoop).whenSuccess {
                office.finishExamining(node, heartbeat: $0 ? heartbeat : nil)
            }
        }
        state = .closed
        context.close(promise: nil)
    }

    private func closeIfSilent(_ context: ChannelHandlerContext) {
        let silence = NIODeadline.now() - lastHeard
        switch state {
        case .awaitingHello:
            guard silence >= office.timings.hello else { return }
            close(context, "timed out waiting for the peer handshake")
        case .answeringQuery:
            guard silence >= office.timings.silence else { return }
            close(context, "a joining node did not close its connection")
        case .receiving(let hello):
            guard silence >= office.timings.silence else { return }
            close(context, "timed out waiting for data from node \(hello.source.hex)")
        case .examining(let node):
            guard silence >= office.timings.silence else { return }
            close(context, "timed out waiting for data from node \(node.hex)")
        case .closed:
            return
        }
    }

    private func close(_ context: ChannelHandlerContext, _ reason: String) {
        if case .closed = state { return }
        state = .closed
        office.refused(reason, from: context.remoteAddress)
        context.close(promise: nil)
    }
}
