internal import Groups
public import Telemetry

extension KafkaFront {
    /// Adds to a page of metrics what this front counts.
    public func write(into page: inout Exposition) {
        page.write(.kafkaConnections, UInt64(connectionCount))
        page.write(.kafkaRequests, counters.requests)
        page.write(.kafkaBadRequests, counters.badRequests)
        page.write(.kafkaReceivedBytes, counters.receivedBytes)
        page.write(.kafkaSentBytes, counters.sentBytes)
        page.write(.kafkaLogins, counters.logins)
        page.write(.kafkaFailedLogins, counters.failedLogins)
        page.write(.producedBytes, counters.producedBytes)
        page.write(.fetchedBytes, counters.fetchedBytes)
        page.write(.fetchesWaiting, UInt64(waitingFetches.count))
        page.write(.fetchSessions, UInt64(fetchSessions.count))
        page.write(.recordBytes, UInt64(max(0, heldRecordBytes)))
        page.write(.recordMemory, UInt64(max(0, shard.recordBytes)))
        page.write(.recordAppendsDeclined, shard.counters.appendsDeclined)
        page.write(.recordReads, shard.counters.recordReads)
        page.write(.recordReadBytes, shard.counters.recordBytesRead)
    }
}
