import MartletController
import MartletKafkaWire
import MartletModel

extension ProbeTarget {
    var shareGroups: [Probe] {
        let reads: [(ACLOperation, ACLResource)] = [(.read, .group(group)), (.read, .topic(topic))]
        let acknowledged = ShareAcknowledgeRequest.Partition(
            index: 0,
            acknowledgementBatches: [.init(acknowledgeTypes: [1])]
        )
        let opening = ShareFetchRequest(
            groupID: group,
            memberID: "member",
            maxRecords: 1,
            topics: [.init(topicID: topicID, partitions: [.init(index: 0)])]
        )
        return [
            Probe(
                ShareGroupHeartbeatRequest(
                    groupID: group,
                    memberID: "member",
                    subscribedTopicNames: [topic]
                ),
                ShareGroupHeartbeatResponse.self,
                needs: [(.read, .group(group)), (.describe, .topic(topic))]
            ),
            Probe(
                ShareGroupDescribeRequest(groupIDs: [group]),
                ShareGroupDescribeResponse.self,
                needs: [(.describe, .group(group))]
            ),
            Probe(opening, ShareFetchResponse.self, needs: reads),
            Probe(
                ShareAcknowledgeRequest(
                    groupID: group,
                    memberID: "member",
                    shareSessionEpoch: 1,
                    topics: [.init(topicID: topicID, partitions: [acknowledged])]
                ),
                ShareAcknowledgeResponse.self,
                needs: reads
            ).preceded(by: Probe(opening, ShareFetchResponse.self, needs: reads)),
            Probe(
                DescribeShareGroupOffsetsRequest(
                    groups: [.init(groupID: group, topics: [.init(name: topic, partitions: [0])])]
                ),
                DescribeShareGroupOffsetsResponse.self,
                needs: [(.describe, .group(group)), (.describe, .topic(topic))]
            ),
            Probe(
                AlterShareGroupOffsetsRequest(
                    groupID: "queue",
                    topics: [.init(name: topic, partitions: [.init(index: 0)])]
                ),
                AlterShareGroupOffsetsResponse.self,
                needs: [(.read, .group("queue")), (.read, .topic(topic))]
            ),
            // The topic is authorized only for a group that exists, which `group` does not as a share group.
            Probe(
                DeleteShareGroupOffsetsRequest(groupID: group, topics: [.init(name: topic)]),
                DeleteShareGroupOffsetsResponse.self,
                needs: [(.delete, .group(group))]
            ),
        ]
    }
}

extension Probe {
    /// Sends another request on the same connection first.
    fileprivate func preceded(by other: Probe) -> Probe {
        var probe = self
        probe.send = { [send] client, version in
            try other.send(client, version) == nil ? nil : try send(client, version)
        }
        probe.sendTyped = { [sendTyped] client, version in
            other.sendTyped(client, version) == nil ? nil : sendTyped(client, version)
        }
        return probe
    }
}
