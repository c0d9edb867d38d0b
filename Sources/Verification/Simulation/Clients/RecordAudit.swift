internal import MartletCheckers
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// Reads a partition through the Kafka front until it has found every batch that must be there.
final class RecordAudit {
    private let client: KafkaClient
    /// What was not read yet, by base offset.
    private var expected: [Offset: ObservedBatch.Content] = [:]

    init(_ network: ClientNetwork, name: String) {
        client = KafkaClient(network, name: "auditor of \(name)")
    }

    var firstUnread: Offset? { expected.keys.min() }

    func expect(_ content: ObservedBatch.Content, at offset: Offset) throws(Violation) {
        guard let other = expected.updateValue(content, forKey: offset) else { return }
        throw Violation(.recordDurability, "\(other) and \(content) share the offset \(offset)")
    }

    /// Sends one fetch, unless everything was read.
    func read(from partition: TopicPartition) {
        guard let offset = firstUnread else { return }
        let fetch = FetchCall(
            place: partition,
            offset: offset,
            isolation: .readUncommitted,
            bytesMax: 1 << 20
        )
        client.send([StreamsCall(number: 0, request: .fetch(fetch), mayRepeat: false)]) { [self] in
            guard case .fetched(let result, _) = $1, let records = result.records else { return }
            for batch in try ObservedBatch.all(in: records.joined) {
                guard let content = expected.removeValue(forKey: batch.baseOffset),
                    content != batch.content
                else { continue }
                throw Violation(
                    .recordDurability,
                    "\(partition) has \(batch) instead of \(content)"
                )
            }
        }
    }
}
