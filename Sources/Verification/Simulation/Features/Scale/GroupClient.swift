internal import MartletCheckers
internal import MartletEtcdWire
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// A client that asks about one group only, and remembers which of its writes were acknowledged.
///
/// Each call is one attempt that begins at `node`, and completes with whether it succeeded.
protocol GroupClient: AnyObject {
    var name: String { get }
    func write(byteCount: Int, via node: SimulatedNode, _ completion: @escaping (Bool) -> Void)
    /// Reads the acknowledged writes back; a missing one is a violation.
    func verify(via node: SimulatedNode, _ completion: @escaping (Bool) -> Void)
}

extension GroupClient {
    /// Longer than a node's own timeout, so that no retry hides a request that is stuck.
    fileprivate var timeout: UInt64 { 10_000_000_000 }
}

/// Attaches its keys to a lease that outlasts the run, which must not keep the keyspace awake.
final class KeyspaceGroupClient: GroupClient {
    let name: String
    private let etcd: EtcdClient
    private var lease: Int64?
    private var callCount: Int64 = 0
    private var acknowledged: [ByteSlice] = []

    init(_ network: ClientNetwork, keyspace: String) {
        name = keyspace
        etcd = EtcdClient(network, name: keyspace, keyspace: keyspace)
    }

    func write(byteCount: Int, via node: SimulatedNode, _ completion: @escaping (Bool) -> Void) {
        callCount += 1
        guard let lease else {
            let grant = LeaseGrantRequest(ttl: 86_400, id: callCount)
            return etcd.call(.leaseGrant, grant.encoded, on: node, timeout: timeout) { [self] in
                guard case .success = $0 else { return completion(false) }
                self.lease = grant.id
                write(byteCount: byteCount, via: node, completion)
            }
        }
        let value = ByteSlice([UInt8](repeating: 1, count: byteCount))
        let put = PutRequest(key: ByteSlice("\(name)/\(callCount)"), value: value, lease: lease)
        etcd.call(.put, put.encoded, on: node, timeout: timeout) { [self] in
            guard case .success = $0 else { return completion(false) }
            acknowledged.append(put.key)
            completion(true)
        }
    }

    func verify(via node: SimulatedNode, _ completion: @escaping (Bool) -> Void) {
        let range = RangeRequest(key: "\0", rangeEnd: "\0", keysOnly: true)
        etcd.call(.range, range.encoded, on: node, timeout: timeout) { [acknowledged] in
            guard case .success(let bytes) = $0 else { return completion(false) }
            let found = Set(try RangeResponse(response: bytes).kvs.map(\.key))
            if let lost = acknowledged.first(where: { !found.contains($0) }) {
                throw Violation(.strictSerializability, "the acknowledged key \(lost.text) is lost")
            }
            completion(true)
        }
    }
}

final class PartitionGroupClient: GroupClient {
    private typealias Write = (offset: Offset, key: ByteSlice)

    let name: String
    private let cluster: Cluster
    private let kafka: KafkaClient
    private let place: TopicPartition
    private var leader: SimulatedNode?
    private var writeCount = 0
    private var acknowledged: [Write] = []

    init(_ network: ClientNetwork, topic: String, partition: Int) {
        name = "\(topic)/\(partition)"
        cluster = network.cluster
        kafka = KafkaClient(network, name: name)
        place = TopicPartition(topic: ByteSlice(topic), partition: Int32(partition))
    }

    func write(byteCount: Int, via node: SimulatedNode, _ completion: @escaping (Bool) -> Void) {
        writeCount += 1
        let key = ByteSlice("\(name)/\(writeCount)")
        var builder = BatchBuilder()
        let value = ByteSlice([UInt8](repeating: 1, count: byteCount))
        builder.add(key: key, value: value, timestamp: 1_000)
        send(ProduceRequest([.produce(place, builder.batch)]), via: node) { [self] in
            guard let result = $0?.topics.first?.partitions.first, result.errorCode == .none else {
                return fail(completion)
            }
            acknowledged.append((Offset(result.baseOffset), key))
            completion(true)
        }
    }

    func verify(via node: SimulatedNode, _ completion: @escaping (Bool) -> Void) {
        read(acknowledged.sorted { $0.offset < $1.offset }[...], via: node, completion)
    }

    private func read(
        _ writes: ArraySlice<Write>,
        via node: SimulatedNode,
        _ completion: @escaping (Bool) -> Void
    ) {
        guard let first = writes.first else { return completion(true) }
        let fetch = FetchCall(
            place: place,
            offset: first.offset,
            isolation: .readUncommitted,
            bytesMax: 64 << 10
        )
        let request = FetchRequest([.fetch(fetch)], maxWaitMs: 0) { _ in -1 }
        send(request, via: node) { [self] response in
            guard let result = response?.topics.first?.partitions.first, result.errorCode == .none
            else { return fail(completion) }
            var rest = writes
            for batch in try StoredBatch.all(in: result.records?.joined ?? .empty) {
                while let write = rest.first, write.offset <= batch.baseOffset {
                    guard write.offset == batch.baseOffset,
                        ObservedBatch.records(of: batch)?.first?.key == write.key
                    else { throw Violation(.recordDurability, "\(write.key.text) is lost") }
                    rest.removeFirst()
                }
            }
            read(rest, via: node, completion)
        }
    }

    private func fail(_ completion: (Bool) -> Void) {
        leader = nil
        completion(false)
    }

    /// `KafkaClient`'s own routing would ask for the metadata of all topics.
    private func send<Request: KafkaRequest>(
        _ request: Request,
        via node: SimulatedNode,
        _ completion: @escaping (Request.Response?) throws -> Void
    ) {
        guard leader == nil else {
            return kafka.exchange(request, with: leader, timeout: timeout, completion: completion)
        }
        let lookup = MetadataRequest(
            topics: [.init(name: place.topic)],
            allowAutoTopicCreation: false
        )
        kafka.exchange(lookup, with: node, timeout: timeout) { [self] metadata in
            let partition = metadata?.topics.first?.partitions.first { $0.index == place.partition }
            let broker = metadata?.brokers.first { $0.nodeID == partition?.leaderID }
            leader = broker.flatMap { cluster.node(named: $0.host) }
            kafka.exchange(request, with: leader, timeout: timeout, completion: completion)
        }
    }
}
