internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime

extension HandlerContext {
    var peers: PeerRPC { environment.peers }

    /// Serves the Kafka front's peer methods; each shard calls it once.
    func servePeers() {
        shard.controlPlane.inbox.localNoteKinds += TransactionPeerRequest.noteKinds
        peers.serve(TransactionPeerRequest.self, coordinators.peers.serve) {
            [self] note, peer, origin in
            guard origin.number < router.shardCount else { return }
            router.send(to: origin) { $0.context.peers.receive(note, from: peer) }
        }
        guard isHome else { return }
        peers.serve(QuorumQuery.self) { $1(.init(quorum: QuorumHandler(context: self).quorum)) }
        peers.serve(ImportQuery.self, ImportGuard(context: self).inspect)
        peers.serve(ReservationRequest.self, ProducerReserver(context: self).serve)
        peers.serve(SharePeerBatch.self) {
            SharePeers(context: self).serve($0.requests, of: $0.group, completion: $1)
        }
    }
}

/// Forwards DescribeQuorum to the control leader, which alone knows each node's progress.
struct QuorumQuery: PeerRequest {
    static let kind = PeerMessageKind.quorum

    struct Response { let quorum: DescribeQuorumResponse.Partition }

    init() {}
    init(from reader: inout ByteReader) {}
    func write(to writer: inout ByteWriter) {}
}

extension QuorumQuery.Response: PeerPayload {
    private static let version: Int16 = 2

    init(from reader: inout ByteReader) throws(DecodeError) {
        var body = KafkaReader(try reader.slice(reader.remaining))
        let response = try DescribeQuorumResponse(decoding: &body, version: Self.version)
        guard let first = response.topics.first?.partitions.first else {
            throw .malformed("a quorum description without a partition")
        }
        quorum = first
    }

    func write(to writer: inout ByteWriter) {
        var body = KafkaWriter()
        DescribeQuorumResponse(topics: [DescribeQuorumResponse.Topic(partitions: [quorum])])
            .encode(into: &body, version: Self.version)
        writer.slice(body.joined())
    }
}

/// Asks a partition's leader how far the partition's import is.
struct ImportQuery: PeerRequest, Equatable {
    static let kind = PeerMessageKind.importProgress

    enum Response: UInt8, PeerPayload {
        case unknown, notStarted, running, ended

        init(from reader: inout ByteReader) throws(DecodeError) {
            self = Self(rawValue: try reader.byte()) ?? .unknown
        }

        func write(to writer: inout ByteWriter) { writer.byte(rawValue) }
    }

    let group: GroupID

    init(_ group: GroupID) { self.group = group }
    init(from reader: inout ByteReader) throws(DecodeError) {
        group = GroupID(try reader.integer())
    }
    func write(to writer: inout ByteWriter) { writer.integer(group.number) }
}
