internal import MartletBytes
public import MartletController
public import MartletGroups
public import MartletModel
public import MartletSessions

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

    private let shard: Shard
    private let peers: PeerRPC

    /// Both arguments must be the home shard's.
    public init(_ shard: Shard, _ peers: PeerRPC) { (self.shard, self.peers) = (shard, peers) }

    /// Performs a step at a coordinator's leader, which `completion` gets with the stamp.
    ///
    /// It gets nil if the leader is unknown or does not answer, or if commits are still in progress.
    public func perform(
        _ step: Step,
        token: UInt64,
        at coordinator: GroupID,
        completion: @escaping ((leader: NodeID, stamp: CommitStamp)?) -> Void
    ) {
        guard let leader = shard.seekLeader(of: coordinator)?.node else { return completion(nil) }
        peers.call(BarrierRequest(step: step, token: token, coordinator: coordinator), at: leader) {
            guard case let stamp?? = $0 else { return completion(nil) }
            completion((leader, stamp))
        }
    }
}

/// A step of the commit barrier; on the wire 0xee, the request ID, a kind, and the kind's fields.
struct BarrierRequest: PeerMethod, Sendable, Equatable {
    typealias Response = CommitStamp?
    static let kind = PeerMessageKind.commitBarrier

    private enum Kind: UInt8 {
        case hold = 1
        case release, stamp, refusal
    }

    let step: CommitBarrier.Step
    let token: UInt64
    let coordinator: GroupID

    func execute(on service: CoordinatorService, completion: @escaping (CommitStamp?) -> Void) {
        guard let runtime = service.transactions(of: coordinator) else { return completion(nil) }
        switch step {
        case .hold(let tenant, let seconds):
            completion(runtime.hold(token, of: tenant, seconds: seconds))
        case .release: runtime.release(token, completion: completion)
        }
    }

    static func encode(_ call: PeerCall<Self>, into writer: inout ByteWriter) {
        writer.byte(kind.rawValue)
        switch call {
        case .request(let id, let request):
            writer.varint(id)
            writer.byte((request.step == .release ? Kind.release : .hold).rawValue)
            writer.varints(request.token, request.coordinator.number)
            if case .hold(let tenant, let seconds) = request.step {
                writer.integer(tenant.number)
                writer.byte(seconds)
            }
        case .response(let id, let stamp):
            writer.varint(id)
            writer.byte((stamp == nil ? Kind.refusal : .stamp).rawValue)
            if let stamp { writer.varints(stamp.term.number, stamp.generation) }
        }
    }

    static func decode(_ reader: inout ByteReader) throws(DecodeError) -> PeerCall<Self> {
        try reader.skip(1)
        let id = try reader.varint()
        guard let kind = Kind(rawValue: try reader.byte()) else {
            throw .malformed("unknown commit barrier note")
        }
        switch kind {
        case .hold, .release:
            let (token, group) = try (reader.varint(), GroupID(reader.varint()))
            let step: CommitBarrier.Step =
                try kind == .hold
                ? .hold(TenantID(reader.integer()), seconds: reader.byte()) : .release
            return .request(id: id, Self(step: step, token: token, coordinator: group))
        case .stamp:
            let term = Term(try reader.varint())
            return .response(id: id, CommitStamp(term: term, generation: try reader.varint()))
        case .refusal: return .response(id: id, nil)
        }
    }
}
