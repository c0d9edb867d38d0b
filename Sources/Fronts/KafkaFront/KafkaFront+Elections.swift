internal import Bytes
internal import Controller
internal import Coordinators
internal import Environment
internal import Groups
internal import KafkaWire
internal import Model

/// Partitions that are to be led by whom they are planned for, until they are or time is up.
struct PendingElections {
    struct Election {
        let topic: Int
        let partition: Int
        let group: GroupID
        let planned: NodeID
    }

    let call: Call
    var response: ElectLeadersResponse
    var open: [Election]
    let due: Instant

    /// Who asks for all partitions wants to hear of those alone that change.
    var tellsAll = true
}

// Who leads (KIP-460), and the log that decides it all (KIP-595, KIP-836).
extension KafkaFront {
    /// Raft elects by itself whenever a leader is missing, and only whom nothing is lost with: what can
    /// be asked for is that the first replica leads.
    func electLeaders(_ request: ElectLeadersRequest, _ call: Call) {
        refreshIndexes()
        guard request.electionType == 0 || request.electionType == 1 else {
            return reply(ElectLeadersResponse(errorCode: .invalidRequest), to: call)
        }
        var pending = PendingElections(
            call: call,
            response: ElectLeadersResponse(),
            open: [],
            due: now + Self.patience(milliseconds: request.timeoutMs)
        )
        let wanted =
            request.topicPartitions
            ?? topics.entries.map { entry in
                ElectLeadersRequest.TopicPartitions(
                    name: entry.name,
                    partitions: entry.topic.partitions.indices.map(Int32.init)
                )
            }
        pending.tellsAll = request.topicPartitions != nil
        var seen: Set<TopicPartition> = []
        for (place, topic) in wanted.enumerated() {
            pending.response.topics.append(ElectLeadersResponse.Topic(name: topic.name))
            for index in topic.partitions
            where seen.insert(TopicPartition(topic: topic.name, partition: index)).inserted {
                elect(index, ofTopic: place, isClean: request.electionType == 0, &pending)
            }
        }
        guard !pending.open.isEmpty else { return conclude(pending) }
        shard.propose(.leadersWanted(pending.open.map(\.group)))
        elections.append(pending)
        wantTurn(call)
    }

    private static func patience(milliseconds: Int32) -> UInt64 {
        min(UInt64(max(0, milliseconds)) * 1_000_000, Limits.electionNanosecondsMax)
    }

    private func elect(
        _ index: Int32,
        ofTopic place: Int,
        isClean: Bool,
        _ pending: inout PendingElections
    ) {
        let name = pending.response.topics[place].name
        var answer = ElectLeadersResponse.Partition(index: index, errorMessage: nil)
        if let group = topics[name]?.group(of: index), let planned = group.replicas.first {
            let leader = shard.leader(of: group.group)?.node
            if leader == planned || !isClean && leader != nil {
                answer.errorCode = .electionNotNeeded
                answer.errorMessage = "the partition does not need an election"
            } else if !isClean {
                answer.errorCode = .eligibleLeadersNotAvailable
                answer.errorMessage = "electing a leader requires a majority of the replicas"
            } else {
                pending.open.append(
                    PendingElections.Election(
                        topic: place,
                        partition: pending.response.topics[place].partitions.count,
                        group: group.group,
                        planned: planned
                    )
                )
            }
        } else {
            answer.errorCode = .unknownTopicOrPartition
            answer.errorMessage = "the partition does not exist"
        }
        pending.response.topics[place].partitions.append(answer)
    }

    /// Looks which of the elections that clients wait for have come about.
    func passTimeForElections() {
        guard !elections.isEmpty else { return }
        let waiting = elections
        elections = []
        for var pending in waiting {
            pending.open.removeAll { shard.leader(of: $0.group)?.node == $0.planned }
            guard !pending.open.isEmpty, now < pending.due else {
                for election in pending.open {
                    pending.response.topics[election.topic].partitions[election.partition].fail()
                }
                conclude(pending)
                continue
            }
            elections.append(pending)
        }
    }

    private func conclude(_ pending: PendingElections) {
        var response = pending.response
        if !pending.tellsAll { response.leaveOutWhatNeedsNothing() }
        reply(response, to: pending.call)
    }

    /// The control group, by the name that Kafka has for its controllers' log.
    func describeQuorum(_ request: DescribeQuorumRequest, _ call: Call) {
        let pending = QuorumForwarder.Pending(
            request: request,
            call: call,
            deadline: now + Limits.questionNanoseconds
        )
        guard let leader = shard.status(.control)?.leader, leader != node,
            let id = questions.quorum.add(pending)
        else { return replyQuorum(to: pending) }
        shard.send(QuorumMessage.request(id: id).bytes, to: leader)
        requestTurn()
    }

    func receive(_ message: QuorumMessage, from peer: NodeID) {
        switch message {
        case .request(let id):
            refreshIndexes()
            shard.send(QuorumMessage.response(id: id, quorum).bytes, to: peer)
            requestTurn()
        case .response(let id, let view):
            if let pending = questions.quorum.take(id) { replyQuorum(view, to: pending) }
        }
    }

    /// Replies with the leader's view, or with this node's if the leader is unreachable or too old to answer.
    func replyQuorum(
        _ view: DescribeQuorumResponse.Partition? = nil,
        to pending: QuorumForwarder.Pending
    ) {
        refreshIndexes()
        let (request, call) = (pending.request, pending.call)
        var response = DescribeQuorumResponse(errorMessage: nil)
        response.topics = request.topics.map { topic in
            DescribeQuorumResponse.Topic(
                name: topic.name,
                partitions: topic.partitions.map { partition in
                    guard topic.name == InternalTopics.metadata, partition.index == 0 else {
                        return DescribeQuorumResponse.Partition(
                            index: partition.index,
                            errorCode: .unknownTopicOrPartition,
                            errorMessage: "the quorum has one partition, __cluster_metadata-0"
                        )
                    }
                    return view ?? quorum
                }
            )
        }
        response.nodes = brokers.endpoints(on: listenerName(of: call)).map { broker in
            let listener = DescribeQuorumResponse.Listener(
                name: "CONTROLLER",
                host: broker.host,
                port: UInt16(clamping: broker.port)
            )
            return DescribeQuorumResponse.Node(nodeID: broker.id.number, listeners: [listener])
        }
        reply(response, to: call)
    }

    private var quorum: DescribeQuorumResponse.Partition {
        guard let status = shard.status(.control), let leader = status.leader,
            let members = shard.members(.control)
        else {
            return DescribeQuorumResponse.Partition(
                errorCode: .leaderNotAvailable,
                errorMessage: "a leader election is in progress: retry"
            )
        }
        return DescribeQuorumResponse.Partition(
            errorMessage: nil,
            leaderID: brokers.number(of: leader),
            leaderEpoch: Int32(clamping: status.term.number),
            highWatermark: Int64(clamping: status.commitIndex.number),
            currentVoters: states(of: members.voters),
            observers: states(of: members.learners)
        )
    }

    /// How far the others are the leader alone knows; another node says −1.
    private func states(of nodes: [NodeID]) -> [DescribeQuorumResponse.ReplicaState] {
        nodes.filter { brokers.number(of: $0) >= 0 }.map { node in
            DescribeQuorumResponse.ReplicaState(
                replicaID: brokers.number(of: node),
                logEndOffset: shard.heldIndex(of: .control, on: node)
                    .map { Int64(clamping: $0.number) } ?? -1,
                lastFetchTimestamp: node == self.node ? wallTime : -1,
                lastCaughtUpTimestamp: node == self.node ? wallTime : -1
            )
        }
    }
}

extension ElectLeadersResponse.Partition {
    fileprivate mutating func fail() {
        errorCode = .preferredLeaderNotAvailable
        errorMessage = "the preferred replica is down or lagging: describe the topic to check"
    }
}

extension ElectLeadersResponse {
    fileprivate mutating func leaveOutWhatNeedsNothing() {
        for place in topics.indices {
            topics[place].partitions.removeAll { $0.errorCode == .electionNotNeeded }
        }
        topics.removeAll { $0.partitions.isEmpty }
    }
}
