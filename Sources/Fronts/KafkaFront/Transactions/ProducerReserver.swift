internal import MartletBytes
internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletSessions

/// Asks a node to charge its replicas of some partitions for a producer's markers.
struct ReservationRequest: PeerRequest, Equatable, Sendable {
    static let kind = PeerMessageKind.producerReservation

    struct Response: PeerPayload, Equatable {
        let hasRoom: Bool

        func write(to writer: inout ByteWriter) { writer.byte(hasRoom ? 1 : 0) }
    }

    let producer: ProducerID
    let groups: [GroupID]

    /// Whether it takes back an earlier request instead.
    var isCancellation = false

    func write(to writer: inout ByteWriter) {
        writer.integer(producer.number)
        writer.byte(isCancellation ? 1 : 0)
        for group in groups { writer.integer(group.number) }
    }
}

extension ReservationRequest {
    init(from reader: inout ByteReader) throws(DecodeError) {
        producer = ProducerID(try reader.integer())
        isCancellation = try reader.byte() != 0
        var groups: [GroupID] = []
        while !reader.isAtEnd { groups.append(GroupID(try reader.integer())) }
        self.groups = groups
    }

    fileprivate func narrowed(to groups: [GroupID]) -> Self {
        Self(producer: producer, groups: groups, isCancellation: isCancellation)
    }
}

extension ReservationRequest.Response {
    init(from reader: inout ByteReader) throws(DecodeError) { hasRoom = try reader.byte() != 0 }
}

/// Finds memory for a producer in partitions before they join its transaction, whose markers will add it.
///
/// This node decides for the partitions that it holds, and their leaders for the others. A leader that is
/// unknown, too old or silent does not hold up the transaction.
struct ProducerReserver: RequestHandler {
    private struct Target: PartitionWork { let group: GroupID? }

    unowned let context: HandlerContext

    func reserve(_ request: ReservationRequest, completion: @escaping (_ hasRoom: Bool) -> Void) {
        guard shard.partitions.resources.stateMemory.isLimited else { return completion(true) }
        reserveLocally(request) { results in
            guard !results.contains(false) else { return completion(false) }
            let remote = zip(request.groups, results).filter { $1 == nil }.map(\.0)
            guard !remote.isEmpty else { return completion(true) }
            let rest = request.narrowed(to: remote)
            context.router.call(
                .home,
                { ProducerReserver(context: $0.context).askLeaders(rest, completion: $1) },
                completion: completion
            )
        }
    }

    /// Frees what `reserve` has charged, after the partitions have not joined the transaction.
    func cancel(_ request: ReservationRequest) {
        var cancellation = request
        cancellation.isCancellation = true
        reserve(cancellation) { _ in }
    }

    func serve(
        _ request: ReservationRequest,
        completion: @escaping (ReservationRequest.Response) -> Void
    ) {
        reserveLocally(request) { completion(.init(hasRoom: !$0.contains(false))) }
    }

    /// Reports whether each partition has room; nil if this node has no replica of it.
    private func reserveLocally(
        _ request: ReservationRequest,
        completion: @escaping ([Bool?]) -> Void
    ) {
        context.router.scatter(
            request.groups.map(Target.init),
            { front, targets, completion in
                let partitions = front.context.shard.partitions
                let change = { (group: GroupID) in
                    request.isCancellation
                        ? partitions.cancelReservation(of: request.producer, in: group)
                        : partitions.reserve(request.producer, in: group)
                }
                completion(targets.map { $0.group.flatMap(change) })
            },
            completion: completion
        )
    }

    private func askLeaders(_ request: ReservationRequest, completion: @escaping (Bool) -> Void) {
        guard let level = shard.metadata?.level, level >= .scale else { return completion(true) }
        var groupsByLeader: [NodeID: [GroupID]] = [:]
        for group in request.groups {
            guard let leader = shard.seekLeader(of: group)?.node else { continue }
            groupsByLeader[leader, default: []].append(group)
        }
        let results = ResultCollector<Bool>(count: groupsByLeader.count) {
            completion(!$0.contains(false))
        }
        for (slot, leader) in groupsByLeader.keys.sorted().enumerated() {
            let part = request.narrowed(to: groupsByLeader[leader] ?? [])
            context.peers.call(part, at: leader) { results.set($0?.hasRoom ?? true, at: slot) }
        }
    }
}
