internal import MartletController
internal import MartletModel
internal import MartletNodeRuntime

extension Member {
    /// etcd's clients count every member but the learners as a voter, so a standby is listed as a learner.
    init(_ member: ClusterMember, in image: MetadataImage?) {
        let isStandby = image?.isStandby(member.id) == true
        self.init(
            id: member.id.number,
            name: member.name,
            peerURLs: member.peerURLs,
            clientURLs: member.clientURLs,
            isLearner: member.isLearner || isStandby,
            isStandby: isStandby
        )
    }
}
