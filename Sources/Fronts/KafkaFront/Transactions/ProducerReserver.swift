internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// Asks a node to charge its replicas of some partitions for a producer's markers: all of them, or none.
struct ReservationRequest: PeerRequest, Equatable, Sendable {
    static let kind = PeerMessageKind.producerReservation

    struct Response: PeerPayload, Equatable, Sendable {
        /// False if a partition has no room, or no replica on that node.
        let isReserved: Bool

        func write(to writer: inout ByteWriter) { writer.byte(isReserved ? 1 : 0) }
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
}

extension ReservationRequest.Response {
    init(from reader: inout ByteReader) throws(DecodeError) { isReserved = try reader.byte() != 0 }
}

/// The replicas that were charged for one request.
///
/// A replica only counts a producer's requests, so a cancellation anywhere else would take back another one.
struct Reservation: Sendable {
    fileprivate let producer: ProducerID
    fileprivate var groupsByNode: [NodeID: [GroupID]] = [:]
}

/// Finds memory for a producer in partitions before they join its transaction, whose markers will add it.
///
/// This node decides for the partitions that it holds, and their leaders for the others. Before feature
/// level `scale`, leaders cannot be asked.
struct ProducerReserver: RequestHandler {
    private struct Target: PartitionWork { let group: GroupID? }

    /// `hasRoom` is nil if this node has no replica of the partition.
    private typealias LocalResult = (group: GroupID, hasRoom: Bool?)

    unowned let context: HandlerContext

    /// Passes nil if a partition has no room, or if its leader is unknown or does not answer.
    func reserve(
        _ producer: ProducerID,
        in groups: [GroupID],
        completion: @escaping (Reservation?) -> Void
    ) {
        guard shard.partitions.resources.stateMemory.isLimited else {
            return completion(Reservation(producer: producer))
        }
        applyLocally(ReservationRequest(producer: producer, groups: groups)) { results in
            let local = localPart(of: results, for: producer)
            guard results.allSatisfy({ $0.hasRoom != false }) else {
                cancel(local)
                return completion(nil)
            }
            let remote = results.filter { $0.hasRoom == nil }.map(\.group)
            guard !remote.isEmpty else { return completion(local) }
            context.router.call(
                .home,
                { ProducerReserver(context: $0.context).extend(local, to: remote, completion: $1) },
                completion: completion
            )
        }
    }

    /// Frees what `reserve` has charged, after the partitions have not joined the transaction.
    func cancel(_ reservation: Reservation) {
        for node in reservation.groupsByNode.keys.sorted() {
            guard let groups = reservation.groupsByNode[node], !groups.isEmpty else { continue }
            let request = ReservationRequest(
                producer: reservation.producer,
                groups: groups,
                isCancellation: true
            )
            context.router.call(
                .home,
                { front, completion in
                    front.context.peers.call(request, at: node, completion: completion)
                },
                completion: { (_: ReservationRequest.Response?) in }
            )
        }
    }

    func serve(
        _ request: ReservationRequest,
        completion: @escaping (ReservationRequest.Response) -> Void
    ) {
        applyLocally(request) { results in
            let isReserved = results.allSatisfy { $0.hasRoom == true }
            if !isReserved, !request.isCancellation {
                cancel(localPart(of: results, for: request.producer))
            }
            completion(.init(isReserved: isReserved))
        }
    }

    private func applyLocally(
        _ request: ReservationRequest,
        completion: @escaping ([LocalResult]) -> Void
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
            completion: { (rooms: [Bool?]) in
                completion(zip(request.groups, rooms).map { (group: $0, hasRoom: $1) })
            }
        )
    }

    private func localPart(of results: [LocalResult], for producer: ProducerID) -> Reservation {
        let charged = results.filter { $0.hasRoom == true }.map(\.group)
        return Reservation(producer: producer, groupsByNode: [shard.node: charged])
    }

    /// Adds the partitions' leaders to the reservation, or else cancels it.
    ///
    /// What a silent leader may have charged is left to expire.
    private func extend(
        _ local: Reservation,
        to groups: [GroupID],
        completion: @escaping (Reservation?) -> Void
    ) {
        shard.requestLeaders(of: groups)
        var groupsByLeader: [NodeID: [GroupID]] = [:]
        for group in groups {
            guard let leader = shard.leader(of: group)?.node else {
                cancel(local)
                return completion(nil)
            }
            groupsByLeader[leader, default: []].append(group)
        }
        let leaders = groupsByLeader.keys.sorted()
        let results = ResultCollector<Bool>(count: leaders.count) { results in
            var reservation = local
            for (leader, isReserved) in zip(leaders, results) where isReserved {
                reservation.groupsByNode[leader, default: []] += groupsByLeader[leader] ?? []
            }
            guard results.contains(false) else { return completion(reservation) }
            cancel(reservation)
            completion(nil)
        }
        for (slot, leader) in leaders.enumerated() {
            let part = ReservationRequest(
                producer: local.producer,
                groups: groupsByLeader[leader] ?? []
            )
            context.peers.call(part, at: leader) { results.set($0?.isReserved == true, at: slot) }
        }
    }
}
