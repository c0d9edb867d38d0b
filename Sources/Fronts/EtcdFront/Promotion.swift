internal import Controller
internal import Groups
internal import Model

/// A call that has promoted a member, and waits until its vote counts; or removed one, and waits until it
/// does not.
///
/// The members are changed at once, each group a moment later. In between a group may still need the
/// vote of every other node: who believed the promotion done and stopped one would stop the group.
struct Promotion {
    let member: NodeID
    let connection: UInt32
    let call: CallKey
    var until: Instant
}

extension EtcdFront {
    /// Whether the member was promoted before, and is still to vote in some group that this node has.
    func isBeingPromoted(_ member: NodeID) -> Bool {
        shard.metadata?.member(member)?.isLearner == false
            && shard.groupsWithout(voteOf: member) > 0
    }

    func passTimeForPromotions() {
        guard !promotions.isEmpty else { return }
        let waiting = promotions
        promotions = []
        for var promotion in waiting {
            guard case .etcd(let connection) = connection(promotion.connection) else { continue }
            if !connection.conclude(&promotion) { promotions.append(promotion) }
        }
    }
}
