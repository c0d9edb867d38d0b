internal import Bytes
internal import Environment
internal import Groups
internal import KafkaWire
internal import Model
internal import NIOCore
internal import Streams

/// Offsets that are looked for by time, where records are on disk or compressed.
struct OffsetSearch {
    struct Part {
        let topic: Int
        let partition: Int
        let group: GroupID
        let query: OffsetQuery
    }

    let isolation: Isolation
    var response = ListOffsetsResponse()
    private(set) var parts: [Part] = []
    var openCount = 0

    /// Those that wait for a worker; it has the first.
    var looks: [(part: Int, look: BatchLook)] = []

    init(isolation: Isolation) { self.isolation = isolation }

    /// The partition that comes next in the response.
    mutating func addPart(_ group: GroupID, _ query: OffsetQuery) {
        let part = Part(
            topic: response.topics.count - 1,
            partition: response.topics.last?.partitions.count ?? 0,
            group: group,
            query: query
        )
        parts.append(part)
        openCount += 1
    }
}

// Times are looked for on disk first, batch by batch, and then in memory. To look into a compressed
// batch takes milliseconds, which others on this loop should not wait for: workers do it.
extension KafkaFront {
    func begin(_ search: OffsetSearch, _ call: Call) {
        calls[call.key] = .offsetSearch(call, search)
        for (number, part) in search.parts.enumerated() {
            let key = PartKey(call.key, part: number)
            guard let partition = shard.partition(part.group) else {
                settle(key, .failure(.notLeader(part.group)))
                continue
            }
            if partition.isCold(part.query) {
                read(part, from: partition.logStartOffset, as: key)
            } else {
                look(into: nil, of: partition, as: key)
            }
        }
        wantTurn(call)
    }

    private func read(_ part: OffsetSearch.Part, from offset: Offset, as key: PartKey) {
        let query: RecordQuery =
            switch part.query {
            case .timestamp(let timestamp): .notBefore(timestamp: timestamp, from: offset)
            case .maxTimestamp, .earliest, .latest: .latest(from: offset)
            }
        shard.read(query, of: part.group, for: key.waiter)
    }

    /// What was read from disk has come.
    func completeOffsetSearch(_ key: PartKey, _ result: CompletionResult) {
        guard case .offsetSearch(_, let search)? = calls[key.call], key.part < search.parts.count
        else { return }
        let group = search.parts[key.part].group
        guard let partition = shard.partition(group), shard.servingTerm(group) != nil else {
            return settle(key, .failure(.notLeader(group)))
        }
        switch result {
        case .streams(.records(.batch(let batch))): look(into: batch, of: partition, as: key)
        case .streams(.records): look(into: nil, of: partition, as: key)
        default: settle(key, .failure(.code(.kafkaStorageError)))
        }
    }

    private func look(into batch: StoredBatch?, of partition: Partition, as key: PartKey) {
        guard case .offsetSearch(let call, var search)? = calls.removeValue(forKey: key.call)
        else { return }
        let query = search.parts[key.part].query
        let look = BatchLook(partition, query, search.isolation, inCold: batch)
        if look.isLong { search.looks.append((key.part, look)) }
        calls[key.call] = .offsetSearch(call, search)
        guard look.isLong else { return goOn(key, look, look.result) }
        if search.looks.count == 1 { work(on: look, for: key.call, .fresh) }
    }

    /// One after the other, so that who asks for thousands of partitions leaves workers to others.
    private func work(on look: BatchLook, for key: CallKey, _ standing: WorkStanding) {
        guard let loop = connection(key.connection)?.eventLoop else { return }
        let bound = NIOLoopBound(self, eventLoop: loop)
        let ticket = workers.submit(standing) {
            let found = look.result
            loop.execute { bound.value.completeLook(for: key, found) }
        }
        guard ticket == nil, case .offsetSearch(let call, var search)? = calls[key] else { return }
        let refused = search.looks
        search.looks = []
        calls[key] = .offsetSearch(call, search)
        for (part, _) in refused {
            settle(PartKey(key, part: part), .failure(.code(.kafkaStorageError)))
        }
    }

    private func completeLook(for key: CallKey, _ found: TimestampedOffset?) {
        guard case .offsetSearch(let call, var search)? = calls.removeValue(forKey: key) else {
            return
        }
        let (part, look) = search.looks.removeFirst()
        calls[key] = .offsetSearch(call, search)
        if let next = search.looks.first { work(on: next.look, for: key, .continuation) }
        goOn(PartKey(key, part: part), look, found)
        connection(key.connection)?.flush()
    }

    /// What is not in a batch from disk is further on.
    private func goOn(_ key: PartKey, _ look: BatchLook, _ found: TimestampedOffset?) {
        guard found == nil, let batch = look.coldBatch else { return settle(key, .success(found)) }
        guard case .offsetSearch(let call, let search)? = calls[key.call] else { return }
        read(search.parts[key.part], from: batch.lastOffset.next, as: key)
        wantTurn(call)
    }

    private func settle(_ key: PartKey, _ result: Result<TimestampedOffset?, FetchFault>) {
        guard case .offsetSearch(let call, var search)? = calls.removeValue(forKey: key.call)
        else { return }
        let part = search.parts[key.part]
        switch result {
        case .success(let found?):
            search.response.topics[part.topic].partitions[part.partition].take(
                found,
                for: part.query
            )
        case .success(nil): break
        case .failure(let fault):
            search.response.topics[part.topic].partitions[part.partition].errorCode = fault.code
        }
        search.openCount -= 1
        guard search.openCount == 0 else { return calls[key.call] = .offsetSearch(call, search) }
        reply(search.response, to: call)
    }
}

extension ListOffsetsResponse.Partition {
    mutating func take(_ found: TimestampedOffset, for query: OffsetQuery) {
        // A log without timestamps has no record with the largest one.
        if query == .maxTimestamp, found.timestamp < 0 { return }
        offset = found.offset.number
        timestamp = found.timestamp
        leaderEpoch = found.leaderEpoch.number
    }
}
