internal import MartletKafkaWire
internal import MartletModel

/// What stands for a batch that its request had no room for: a marker, and the batch's header.
///
/// No batch looks like one, since its first offset is never this large.
struct DroppedBatch {
    private static let markers: (first: ByteSlice, later: ByteSlice) = ("too long", "too late")

    /// The header keeps the producer's later batches from overtaking this one.
    let head: ByteSlice

    /// Whether it is the request's first, so that sending it again would not help.
    let isFirst: Bool

    var bytes: [UInt8] { (isFirst ? Self.markers.first : Self.markers.later).array + head.array }

    /// Nil if it is invalid.
    var header: RecordBatchHeader? {
        // The length follows the first offset, and must be that of a batch without records.
        var bytes = head.array
        bytes[8..<12] = [0, 0, 0, UInt8(RecordBatchHeader.byteCount - 12)]
        return try? RecordBatch(ByteSlice(bytes)).header
    }

    var error: ProduceError {
        guard isFirst else { return .code(.notEnoughReplicas) }
        return .explained(
            .messageTooLarge,
            "the batch is larger than a sixteenth of the broker's memory, or half of that with "
                + "several tenants: send less at once, or raise its --memory"
        )
    }
}

extension DroppedBatch {
    init?(_ records: ByteSlice) {
        let count = Self.markers.first.count
        guard records.count == count + RecordBatchHeader.byteCount else { return nil }
        let marker = records[0..<count]
        guard marker == Self.markers.first || marker == Self.markers.later else { return nil }
        self.init(head: records[count..<records.count], isFirst: marker == Self.markers.first)
    }
}
