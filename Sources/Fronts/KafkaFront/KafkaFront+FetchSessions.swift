internal import Bytes
internal import Controller
internal import Environment
internal import Groups
internal import KafkaWire
internal import Model

// What consumers say once and then only change (KIP-227).
extension KafkaFront {
    /// The session that a fetch belongs to, with what it changes; nil for one that stands alone.
    func session(
        of request: FetchRequest,
        _ call: Call
    ) throws(FetchFault) -> FetchSession? {
        let namesTopicsByID = call.version >= 13
        let user = connection(call.key.connection)?.login.session?.user
        let former = fetchSessions[request.sessionID, of: user]
        guard request.sessionEpoch > 0 else {
            // Whoever begins anew, or ends, needs the last one no more.
            if let former { fetchSessions.close(former.id) }
            guard request.sessionEpoch == 0 else { return nil }
            let session = fetchSessions.open(
                Int32(random.next() >> 33),
                of: user,
                namesTopicsByID: namesTopicsByID,
                partitions: request.topics.reduce(0) { $0 + $1.partitions.count },
                now: now
            )
            if let session { change(session, by: request, call) }
            return session
        }
        guard let session = former else { throw .code(.fetchSessionIDNotFound) }
        guard session.nextEpoch == request.sessionEpoch else {
            throw .code(.invalidFetchSessionEpoch)
        }
        guard session.namesTopicsByID == namesTopicsByID else {
            throw .code(.fetchSessionTopicIDError)
        }
        session.advance()
        change(session, by: request, call)
        guard fetchSessions.partitionCount <= Limits.fetchSessionPartitionsMax else {
            fetchSessions.close(session.id)
            throw .code(.fetchSessionIDNotFound)
        }
        return session
    }

    private func change(_ session: FetchSession, by request: FetchRequest, _ call: Call) {
        session.usedAt = now
        for topic in request.topics {
            let entry = entry(topic.name, topic.topicID, call.version, since: 13)
            let name = topic.name.compacted
            for partition in topic.partitions {
                fetchSessions.put(
                    partition,
                    entry?.group(of: partition.index)?.group,
                    as: FetchedName(topic: name, id: topic.topicID, index: partition.index),
                    in: session
                )
            }
        }
        let forgotten = request.forgottenTopics.flatMap { topic in
            topic.partitions.map {
                FetchedName(topic: topic.name, id: topic.topicID, index: $0)
            }
        }
        if !forgotten.isEmpty { fetchSessions.remove(Set(forgotten), from: session) }
    }

    /// What is new since the consumer last heard of it.
    func findNews(of session: FetchSession, _ call: Call, _ found: inout FetchFindings) {
        lookAtAll(of: session, call)
        var resting: Set<FetchedName> = []
        for name in session.due {
            guard found.hasRoom else { break }
            guard let partition = session.partitions[name] else { continue }
            let entry = entry(name.topic, name.id, call.version, since: 13)
            let answer = find(partition.wanted, of: entry, call, &found)
            if partition.isNews(answer) {
                found.response.add(answer, as: name)
            } else if partition.wanted.fetchOffset >= found.end(of: answer) {
                resting.insert(name)
            }
        }
        session.rest(resting)
    }

    /// From time to time all are looked at, since not everything is heard of.
    private func lookAtAll(of session: FetchSession, _ call: Call) {
        let version = shard.metadataVersion
        if session.metadataVersion != version {
            session.metadataVersion = version
            for name in session.names {
                guard let partition = session.partitions[name] else { continue }
                let entry = entry(name.topic, name.id, call.version, since: 13)
                let group = entry?.group(of: name.index)?.group
                fetchSessions.put(partition.wanted, group, as: name, in: session)
            }
        } else if now >= session.nextLook {
            session.wakeAll()
        } else {
            return
        }
        session.nextLook = now + Limits.fetchSessionLookNanoseconds
    }
}

extension FetchResponse {
    /// Behind the others of its topic, if that came last.
    fileprivate mutating func add(_ answer: Partition, as name: FetchedName) {
        if topics.last?.name != name.topic || topics.last?.topicID != name.id {
            topics.append(Topic(name: name.topic, topicID: name.id))
        }
        topics[topics.count - 1].partitions.append(answer)
    }
}
