internal import MartletCheckers
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// Reads restored resources as a client, and compares them with their backup (B3).
final class RestoreChecker: SimulationComponent {
    enum Expectation {
        /// Its partitions must end above the offsets that its name had before.
        case topic(String, SavedData.Topic, above: Int64)
        /// Its revision must be above those that were issued under its name before.
        case keyspace(String, SavedData.Keyspace, above: Int64)
    }

    /// The key that is written to see a keyspace's revisions; it is not compared.
    static let probeKey: ByteSlice = "probe"
    private static let attemptsAfterFaults = 50

    let context: SimulationContext
    private let network: ClientNetwork

    /// The highest end offset that was read under each topic's name.
    private(set) var highestEnds: [String: Int64] = [:]

    /// The groups' offsets that were last read under each topic's name.
    private var positions: [String: [ByteSlice: Int64]] = [:]

    init(_ network: ClientNetwork) {
        context = network.context
        self.network = network
    }

    /// A node that lags may still know the name's former resource, so only a lasting difference counts.
    func check(_ expectation: Expectation) async throws {
        var attempts = 0
        while let difference = try await difference(from: expectation) {
            log("after a restore, \(difference)")
            if !isFaulty { attempts += 1 }
            guard attempts < Self.attemptsAfterFaults else {
                throw Violation(.restoredContents, difference)
            }
            try await Runtime.sleep(for: .milliseconds(300))
        }
    }

    /// Reads the offsets that clients have committed in a topic, once they and the faults have stopped.
    func readPositions(in name: String) async throws {
        for _ in 0..<Self.attemptsAfterFaults {
            if let found = try await read(topic: ByteSlice(name)) {
                return positions[name] = found.offsets
            }
            try await Runtime.sleep(for: .milliseconds(300))
        }
    }

    /// What a topic is expected to be after a restore: groups that `saved` lacks stay, up to its end.
    func keepingPositions(in name: String, _ saved: SavedData.Topic) -> SavedData.Topic {
        var topic = saved
        for group in WriteLedger.groups where saved.offsets[group] == nil {
            topic.offsets[group] = positions[name]?[group].map { min($0, saved.partitions[0].end) }
        }
        return topic
    }

    private func difference(from expectation: Expectation) async throws -> String? {
        switch expectation {
        case .topic(let name, var saved, let issued):
            guard let found = try await read(topic: ByteSlice(name)) else {
                return "topic \(name) cannot be read"
            }
            positions[name] = found.offsets
            let ends = found.partitions.map(\.end)
            highestEnds[name] = (ends + [highestEnds[name] ?? 0]).max()
            guard zip(ends, saved.partitions).allSatisfy({ $0 > max(issued, $1.end) }) else {
                return "topic \(name) ends at \(ends), but had issued \(issued)"
            }
            saved.resume(at: ends)
            return found == saved
                ? nil : "topic \(name) has \(found.summary) instead of \(saved.summary)"
        case .keyspace(let name, var saved, let issued):
            let etcd = EtcdClient(network, name: "reader \(now)", keyspace: name)
            let all = RangeRequest(key: "\0", rangeEnd: "\0")
            guard
                let found = try await etcd.response(
                    to: all,
                    from: network.cluster.anyReachableNode
                ),
                let revision = found.header?.revision
            else { return "keyspace \(name) cannot be read" }
            guard revision > issued else {
                return "keyspace \(name) is at revision \(revision), but had issued \(issued)"
            }
            saved.entries[Self.probeKey] = nil
            // A put that its client gave up on may arrive after the restore.
            for pair in found.kvs
            where pair.key != Self.probeKey && pair.modRevision <= max(issued, saved.revision) {
                let entry = saved.entries.removeValue(forKey: pair.key)
                guard entry == .init(value: pair.value, revision: pair.modRevision) else {
                    return "keyspace \(name) has \(pair), unlike its backup"
                }
            }
            return saved.entries.isEmpty
                ? nil : "keyspace \(name) lacks \(saved.entries.count) keys"
        }
    }

    private func read(topic name: ByteSlice) async throws -> SavedData.Topic? {
        // A new client, because leader epochs start again in a restored topic.
        let kafka = KafkaClient(network, name: "reader \(now)")
        var topic = SavedData.Topic()
        for index in 0..<Int32(WriteLedger.partitionCount) {
            var (partition, position) = (SavedData.Partition(), Int64(0))
            repeat {
                let fetch = FetchCall(
                    place: TopicPartition(topic: name, partition: index),
                    offset: Offset(position),
                    isolation: .readUncommitted,
                    bytesMax: 1 << 20
                )
                guard case .fetched(let result, _) = try await kafka.answer(to: .fetch(fetch)),
                    result.errorCode == .none
                else { return nil }
                partition.end = result.highWatermark
                position = try partition.append(result.records?.joined ?? .empty) ?? partition.end
            } while position < partition.end
            topic.partitions.append(partition)
        }
        for group in WriteLedger.groups {
            let request = OffsetFetchRequest(
                groupID: group,
                topics: [.init(name: name, partitions: [0])]
            )
            let response = try await kafka.response(to: request, at: CoordinatorKey(name: group))
            guard let offset = response?.topics.first?.partitions.first?.committedOffset else {
                return nil
            }
            if offset >= 0 { topic.offsets[group] = offset }
        }
        return topic
    }
}

extension SavedData.Topic {
    /// Moves the partitions' ends, and the groups that had read every record.
    fileprivate mutating func resume(at ends: [Int64]) {
        if let new = ends.first {
            let last: Int64 = partitions.first?.entries.last?.offset ?? -1
            offsets = offsets.mapValues { $0 > last ? new : $0 }
        }
        for (index, end) in zip(partitions.indices, ends) { partitions[index].end = end }
    }

    fileprivate var summary: String {
        "\(partitions.map(\.entries.count)) records before \(partitions.map(\.end)) "
            + "and groups at \(WriteLedger.groups.map { offsets[$0] ?? -1 })"
    }
}
