internal import MartletModel

/// The identity of a topic, or of a log directory.
public struct KafkaUUID: Hashable, Comparable, Sendable {
    /// The first eight bytes, the most significant first.
    public var high: UInt64
    public var low: UInt64

    public init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    /// Stands for none.
    public static var zero: KafkaUUID { KafkaUUID(high: 0, low: 0) }

    public static func < (left: KafkaUUID, right: KafkaUUID) -> Bool {
        (left.high, left.low) < (right.high, right.low)
    }
}

extension KafkaUUID: CustomStringConvertible {
    /// As Kafka's tools write it: base64 for URLs, without padding.
    public var description: String {
        var writer = ByteWriter(capacity: 16)
        writer.integer(high.byteSwapped)
        writer.integer(low.byteSwapped)
        let digits = Base64.encode(writer.slice).text.prefix(22)
        return String(digits.map { $0 == "+" ? "-" : $0 == "/" ? "_" : $0 })
    }
}
