internal import MartletEtcdFront
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletSystemEnvironment
internal import NIOCore

/// Moves plaintext gRPC connections to the shards that their sessions ask for (docs/design/overview.md).
struct EtcdConnectionMover: Sendable {
    let shards: [ShardLoop]
    let gate: ConnectionGate
    let placement: ConnectionPlacement
    let receiveBuffer: ReceiveBuffer

    func allowMoves(of session: EtcdSession, on channel: any Channel) {
        session.requestMove = { [weak session, weak channel] target in
            guard let session, let channel else { return }
            // The session may be in the middle of a read.
            channel.eventLoop.assumeIsolated().execute {
                move(session, on: channel, to: shards[target.number])
            }
        }
    }

    /// Does nothing if any bytes are between the socket and the session.
    private func move(_ session: EtcdSession, on channel: any Channel, to shard: ShardLoop) {
        let pipeline = channel.pipeline.syncOperations
        guard session.isDetachable, shard.isReady,
            (try? channel.syncOptions?.getOption(.bufferedWritableBytes)) == 0,
            (try? pipeline.handler(type: PacedInputHandler.self))?.holdsInput == false,
            let listing = try? pipeline.handler(type: ConnectionTracker.self).listing
        else { return }
        func detach() -> @Sendable (any Channel) throws -> Void {
            let detached = session.detach()
            channel.close(promise: nil)
            return { try resume(detached, listing, on: $0, of: shard) }
        }
        _ = channel.move(to: shard.loop, receiveBuffer: receiveBuffer, detach: detach)
    }

    private func resume(
        _ detached: EtcdSession.Detached,
        _ listing: ConnectionTracker.Listing,
        on channel: any Channel,
        of shard: ShardLoop
    ) throws {
        let tracker = try ConnectionTracker(channel, continuing: listing)
        gate.readmit(channel)
        placement.add(to: shard.id)
        channel.closeFuture.whenComplete { _ in placement.release(shard.id) }
        let input = PacedInputHandler(shard.pacer(among: shards), isMultiplexed: true)
        input.tenant = { [tracked = tracker.connection] in tracked.tenant }
        let session = EtcdSession(shard.runtime.front(EtcdFront.self), resuming: detached)
        allowMoves(of: session, on: channel)
        try channel.pipeline.syncOperations.addHandlers([input, tracker, SessionHandler(session)])
    }
}
