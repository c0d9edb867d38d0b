internal import MartletModel
internal import MartletStreams

/// A record of the dead-letter topic.
struct ObservedDeadLetter {
    let partition: Int
    let offset: Offset
    let isRejected: Bool

    /// The original's producer and number; nil if the letter has only headers.
    let label: (source: UInt64, number: UInt64)?

    /// Nil for any other record.
    init?(_ record: Record) {
        func header(_ name: String) -> String? {
            record.headers.first { $0.name == ByteSlice("__dlq.errors.\(name)") }?.value?.text
        }
        guard let offset = header("offset").flatMap({ Int64($0) }),
            let partition = header("partition").flatMap({ Int($0) })
        else { return nil }
        self.partition = partition
        self.offset = Offset(offset)
        isRejected = header("message") == "Offset rejected by client."
        let hasCopy = record.value != nil || record.key != nil
        label = hasCopy ? SimulatedTopic.label(of: record) : nil
    }
}
