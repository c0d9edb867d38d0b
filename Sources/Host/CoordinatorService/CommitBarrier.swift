public import MartletBytes
public import MartletController
internal import MartletGroups
public import MartletModel
internal import MartletSessions

/// One coordinator's state with respect to a tenant's commits.
///
/// If a hold and its release return equal stamps, every transaction was either complete before the
/// hold returned, or had no commit marker anywhere when the release was requested.
public struct CommitStamp: Sendable, Equatable {
    var term: Term
    var generation: UInt64
}

/// Gives a backup a moment in which none of a tenant's transactions is partly committed (ADR 38).
public struct CommitBarrier {
    public enum Step: Sendable, Equatable {
        /// Starts the hold, or asks again whether the earlier commits are complete.
        case hold(TenantID, seconds: UInt8)
        case release
    }

    let service: CoordinatorService

    /// Performs a step at a coordinator's leader, which `completion` gets with the stamp.
    ///
    /// It gets nil if the leader is unknown or does not answer, or if commits are still in progress.
    public func perform(
        _ step: Step,
        token: UInt64,
        at coordinator: GroupID,
        completion: @escaping ((leader: NodeID, stamp: CommitStamp)?) -> Void
    ) {
        guard let leader = service.shard.leader(of: coordinator)?.node else {
            return completion(nil)
        }
        let finish = { (stamp: CommitStamp?) in completion(stamp.map { (leader, $0) }) }
        guard leader != service.shard.node else { return execute(step, token, coordinator, finish) }
        service.peerRequests.send(
            to: leader,
            encode: {
                BarrierNote(id: $0, body: .request(step, token: token, coordinator)).encoded
            },
            completion: { (answer: Answer?) in finish(answer?.stamp) }
        )
    }

    /// Takes a note from another node; the sender of an invalid one times out.
    public func receive(_ bytes: ByteSlice, from node: NodeID) {
        guard let note = try? BarrierNote(decoding: bytes) else { return }
        switch note.body {
        case .request(let step, let token, let coordinator):
            execute(step, token, coordinator) { [requests = service.peerRequests] stamp in
                requests.post(BarrierNote(id: note.id, body: .response(stamp)).encoded, to: node)
            }
        case .response(let stamp): service.peerRequests.receive(Answer(stamp: stamp), to: note.id)
        }
    }

    private struct Answer {
        let stamp: CommitStamp?
    }

    private func execute(
        _ step: Step,
        _ token: UInt64,
        _ coordinator: GroupID,
        _ completion: @escaping (CommitStamp?) -> Void
    ) {
        guard let runtime = service.transactions(of: coordinator) else { return completion(nil) }
        switch step {
        case .hold(let tenant, let seconds):
            completion(runtime.hold(token, of: tenant, seconds: seconds))
        case .release: runtime.release(token, completion: completion)
        }
    }
}

/// A peer note of the commit barrier: 0xee, the request ID, a kind, and the kind's fields.
public struct BarrierNote: Sendable, Equatable {
    enum Body: Sendable, Equatable {
        case request(CommitBarrier.Step, token: UInt64, GroupID)
        case response(CommitStamp?)
    }

    private enum Kind: UInt8 {
        case hold = 1
        case release, stamp, refusal
    }

    var id: UInt64
    var body: Body

    public var encoded: ByteSlice {
        var writer = ByteWriter()
        writer.byte(FrontNoteKind.commitBarrier.rawValue)
        writer.varint(id)
        switch body {
        case .request(let step, let token, let group):
            writer.byte((step == .release ? Kind.release : .hold).rawValue)
            writer.varints(token, group.number)
            if case .hold(let tenant, let seconds) = step {
                writer.integer(tenant.number)
                writer.byte(seconds)
            }
        case .response(let stamp?):
            writer.byte(Kind.stamp.rawValue)
            writer.varints(stamp.term.number, stamp.generation)
        case .response(nil): writer.byte(Kind.refusal.rawValue)
        }
        return writer.slice
    }
}

extension BarrierNote {
    public init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        guard try reader.byte() == FrontNoteKind.commitBarrier.rawValue else {
            throw .malformed("not a commit barrier note")
        }
        id = try reader.varint()
        guard let kind = Kind(rawValue: try reader.byte()) else {
            throw .malformed("unknown commit barrier note")
        }
        switch kind {
        case .hold, .release:
            let (token, group) = try (reader.varint(), GroupID(reader.varint()))
            let step: CommitBarrier.Step =
                try kind == .hold
                ? .hold(TenantID(reader.integer()), seconds: reader.byte()) : .release
            body = .request(step, token: token, group)
        case .stamp:
            let term = Term(try reader.varint())
            body = .response(CommitStamp(term: term, generation: try reader.varint()))
        case .refusal: body = .response(nil)
        }
    }
}
