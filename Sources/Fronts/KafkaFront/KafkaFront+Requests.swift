internal import Bytes
internal import Environment
internal import Groups
internal import KafkaWire
internal import Model

// From a request's bytes to who serves it.
extension KafkaFront {
    /// The APIs that are served, with the versions that clients are told.
    ///
    /// What is not here is not advertised, so that clients do without it. Produce is advertised from
    /// version 0 on, as by Kafka 4, because old clients look for that (KAFKA-18659); none sends it.
    static let served: [KafkaAPI] = [
        .produce, .fetch, .listOffsets, .metadata, .findCoordinator, .apiVersions, .createTopics,
        .deleteTopics, .deleteRecords, .initProducerID, .offsetForLeaderEpoch, .describeConfigs,
        .alterConfigs, .createPartitions, .incrementalAlterConfigs, .describeCluster, .joinGroup,
        .syncGroup, .heartbeat, .leaveGroup, .offsetCommit, .offsetFetch, .describeGroups,
        .listGroups, .deleteGroups, .offsetDelete, .addPartitionsToTxn, .addOffsetsToTxn, .endTxn,
        .txnOffsetCommit, .writeTxnMarkers, .describeProducers, .describeTransactions,
        .listTransactions, .saslHandshake, .saslAuthenticate, .describeUserSCRAMCredentials,
        .alterUserSCRAMCredentials, .alterPartitionReassignments, .listPartitionReassignments,
        .electLeaders, .describeQuorum,
        .consumerGroupHeartbeat, .consumerGroupDescribe, .describeTopicPartitions, .describeLogDirs,
        .listConfigResources,
    ]

    func serve(_ bytes: ByteSlice, on connection: KafkaConnection) {
        guard let number = connection.number else { return }
        counters.requests &+= 1
        if connection.login.isRaw { return takeToken(bytes, on: connection) }
        var reader = KafkaReader(bytes, elementsMax: Limits.elementsOfRequestMax)
        guard let header = try? KafkaRequestHeader(decoding: &reader), let api = header.api,
            Self.served.contains(api), mayAsk(api, on: connection)
        else { return refuse(connection) }
        let call = Call(
            key: CallKey(
                connection: number,
                request: connection.replies.open(byteCount: bytes.count)
            ),
            api: api,
            version: header.version,
            correlation: header.correlationID,
            clientID: header.clientID
        )
        guard api.versions.contains(header.version) else {
            // Whoever asks which versions there are may ask in one that there is not (KIP-511).
            if api == .apiVersions { return replyUnsupportedVersion(to: call) }
            connection.answer(call.key.request, nil)
            return refuse(connection)
        }
        if api != .fetch { answerFetches(before: call) }
        do throws(DecodeError) {
            try dispatch(&reader, call)
        } catch {
            connection.answer(call.key.request, nil)
            refuse(connection)
        }
    }

    /// There is no answer, and the connection ends, behind what else it is owed.
    func dismiss(_ call: Call, _ connection: KafkaConnection) {
        connection.answer(call.key.request, nil)
        connection.leave()
    }

    /// The protocol has no word for such a request; its connection ends, behind what it is owed.
    private func refuse(_ connection: KafkaConnection) {
        counters.badRequests &+= 1
        connection.leave()
    }

    private func dispatch(_ reader: inout KafkaReader, _ call: Call) throws(DecodeError) {
        switch call.api {
        case .produce: produce(try message(&reader, call), call)
        case .fetch: fetch(try message(&reader, call), call)
        case .listOffsets: listOffsets(try message(&reader, call), call)
        case .metadata: metadata(try message(&reader, call), call)
        case .findCoordinator: findCoordinator(try message(&reader, call), call)
        case .apiVersions: replyVersions(try message(&reader, call), to: call)
        case .createTopics: createTopics(try message(&reader, call), call)
        case .deleteTopics: try serveAdmin(&reader, call, KafkaFront.deleteTopics)
        case .deleteRecords: deleteRecords(try message(&reader, call), call)
        case .initProducerID: initProducerID(try message(&reader, call), call)
        case .offsetForLeaderEpoch: offsetForLeaderEpoch(try message(&reader, call), call)
        case .describeConfigs: try serveAdmin(&reader, call, KafkaFront.describeConfigs)
        case .alterConfigs: try serveAdmin(&reader, call, KafkaFront.alterConfigs)
        case .createPartitions: try serveAdmin(&reader, call, KafkaFront.createPartitions)
        case .incrementalAlterConfigs: try serveAdmin(&reader, call, KafkaFront.alterIncrementally)
        case .describeCluster: describeCluster(try message(&reader, call), call)
        case .joinGroup: joinGroup(try message(&reader, call), call)
        case .syncGroup: syncGroup(try message(&reader, call), call)
        case .heartbeat: heartbeat(try message(&reader, call), call)
        case .leaveGroup: leaveGroup(try message(&reader, call), call)
        case .offsetCommit: commitOffsets(try message(&reader, call), call)
        case .offsetFetch: fetchOffsets(try message(&reader, call), call)
        case .describeGroups: describeGroups(try message(&reader, call), call)
        case .listGroups: listGroups(try message(&reader, call), call)
        case .deleteGroups: deleteGroups(try message(&reader, call), call)
        case .offsetDelete: deleteOffsets(try message(&reader, call), call)
        case .addPartitionsToTxn: addPartitions(try message(&reader, call), call)
        case .addOffsetsToTxn: addOffsets(try message(&reader, call), call)
        case .endTxn: endTransaction(try message(&reader, call), call)
        case .txnOffsetCommit: commitInTransaction(try message(&reader, call), call)
        case .writeTxnMarkers: writeMarkers(try message(&reader, call), call)
        case .describeProducers: describeProducers(try message(&reader, call), call)
        case .describeTransactions: describeTransactions(try message(&reader, call), call)
        case .listTransactions: listTransactions(try message(&reader, call), call)
        case .alterPartitionReassignments: try serveAdmin(&reader, call, KafkaFront.movePartitions)
        case .listPartitionReassignments: try serveAdmin(&reader, call, KafkaFront.listMoves)
        case .electLeaders: try serveAdmin(&reader, call, KafkaFront.electLeaders)
        case .describeQuorum: describeQuorum(try message(&reader, call), call)
        case .saslHandshake: handshake(try message(&reader, call), call)
        case .saslAuthenticate: authenticate(try message(&reader, call), call)
        case .describeUserSCRAMCredentials: try serveAdmin(&reader, call, KafkaFront.describeUsers)
        case .alterUserSCRAMCredentials: try serveAdmin(&reader, call, KafkaFront.alterUsers)
        case .consumerGroupHeartbeat: consumerHeartbeat(try message(&reader, call), call)
        case .consumerGroupDescribe: describeConsumerGroups(try message(&reader, call), call)
        case .describeTopicPartitions:
            try serveAdmin(&reader, call, KafkaFront.describeTopicPartitions)
        case .describeLogDirs: describeLogDirs(try message(&reader, call), call)
        case .listConfigResources: try serveAdmin(&reader, call, KafkaFront.listConfigResources)
        }
    }

    /// Serves an admin request once this node has applied all committed metadata changes.
    ///
    /// Kafka forwards changes to its controller, so clients expect any broker to know a topic that was just
    /// created through another. Without a control leader the handler runs on the local metadata.
    private func serveAdmin<Request: KafkaMessage>(
        _ reader: inout KafkaReader,
        _ call: Call,
        _ handler: @escaping (KafkaFront) -> (Request, Call) -> Void
    ) throws(DecodeError) {
        let request: Request = try message(&reader, call)
        // A pipelined request must not overtake an earlier one that is still waiting.
        if shard.status(.control)?.leader == nil,
            connection(call.key.connection)?.replies.openRequests.count == 1
        {
            return handler(self)(request, call)
        }
        catchUpWithControl { front, _ in
            handler(front)(request, call)
            front.requestTurn()
        }
    }

    /// A message.
    ///
    /// What is behind it is not looked at, as Kafka does not: librdkafka 2.16 leaves three bytes there when
    /// it asks for all topics.
    private func message<Message: KafkaMessage>(
        _ reader: inout KafkaReader,
        _ call: Call
    ) throws(DecodeError) -> Message {
        try Message(decoding: &reader, version: call.version)
    }

    /// `files` hold some of its records, in its order.
    func reply(
        _ response: some KafkaMessage,
        to call: Call,
        version: Int16? = nil,
        files: [FileBytes] = []
    ) {
        guard let connection = connection(call.key.connection) else { return }
        var writer = KafkaWriter()
        writer.response(
            response,
            correlationID: call.correlation,
            version: version ?? call.version
        )
        // Whoever asks about so much at once can ask about less.
        guard !writer.isOverfull else { return dismiss(call, connection) }
        connection.answer(call.key.request, Reply(pieces: writer.take(), files: files))
    }

    func wantTurn(_ call: Call) { connection(call.key.connection)?.wantTurn() }

    /// A turn has come to something that a call waits for.
    func complete(_ completion: Completion) {
        guard completion.waiter.connection != Self.ownConnection else {
            return completeOwn(completion.waiter.request, completion.result)
        }
        let part = PartKey(completion.waiter)
        switch calls[part.call] {
        case .produce: completeProduce(part, .success(completion.result))
        case .topics: completeTopics(part, completion.result)
        case .records: completeDeletion(part, completion.result)
        case .coldFetch: completeColdFetch(part, completion.result)
        case .offsetSearch: completeOffsetSearch(part, completion.result)
        case .fetch: completeInquiry(part, completion.result)
        case nil: return
        }
    }

    /// Its client has gone.
    func end(_ key: CallKey) {
        switch calls.removeValue(forKey: key) {
        case .fetch(_, let pending): forget(key, pending)
        case .coldFetch(_, let cold):
            connection(key.connection)?.promisedBytes -= cold.promisedBytes
        case .produce, .topics, .records, .offsetSearch, nil: return
        }
    }

    /// A topic by name or, from some version on, by ID.
    func entry(
        _ name: ByteSlice,
        _ id: KafkaUUID,
        _ version: Int16,
        since: Int16
    ) -> TopicIndex.Entry? {
        refreshIndexes()
        return version >= since ? topics[id.topicID] : topics[name]
    }
}
