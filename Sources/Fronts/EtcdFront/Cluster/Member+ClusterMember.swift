internal import KeyspaceModel
internal import Model
internal import Sessions

extension Member {
    init(_ member: ClusterMember) {
        self.init(
            id: member.id.number,
            name: member.name,
            peerURLs: member.peerURLs,
            clientURLs: member.clientURLs,
            isLearner: member.isLearner
        )
    }
}
