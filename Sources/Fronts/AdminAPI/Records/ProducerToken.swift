internal import FoundationEssentials
internal import MartletClientCore
internal import MartletController
internal import MartletOperations
internal import MartletStreams

/// The text with which an HTTP client repeats a write through any node: `ID.PARTITIONS.ISSUED_MS`.
///
/// It is not signed, because a Kafka client with the same permission can choose any producer ID too.
enum ProducerToken {
    static func text(of series: IdempotentProducer.Series) -> String {
        "\(series.id).\(series.partitionCount).\(Date().milliseconds)"
    }

    /// Throws once a partition could have forgotten the producer, and would take a retry for a new record.
    static func series(
        in text: String,
        for caller: Caller
    ) throws(APIError) -> IdempotentProducer.Series {
        let parts = text.split(separator: ".").map { Int64($0) ?? -1 }
        guard parts.count == 3, parts.allSatisfy({ $0 >= 0 }),
            (1...Int64(Int32.max)).contains(parts[1])
        else { throw APIError(.invalidRequest, "invalid producer") }
        let remembered = min(
            StreamLimits.producerIdleMillisecondsMin,
            ClusterSettings(caller.metadata.clusterSettings)[.producerExpiration]
        )
        // The last third is for the request itself, and for differences between the nodes' clocks.
        guard Date().milliseconds - parts[2] < remembered * 2 / 3 else {
            throw APIError(
                .conflict,
                "the producer has expired, so a retry could not be recognized"
            )
        }
        return IdempotentProducer.Series(id: parts[0], partitionCount: Int(parts[1]))
    }
}
