internal import MartletKeyspaceModel
internal import MartletModel
internal import MartletSessions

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
