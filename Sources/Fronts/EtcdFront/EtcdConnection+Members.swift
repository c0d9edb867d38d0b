internal import Bytes
internal import Controller
internal import EtcdWire
internal import Groups
internal import HTTP2Wire
internal import KeyspaceModel
internal import Model

/// Changes of who belongs to the cluster.
///
/// What is unhealthy or too early, this node refuses as etcd's `--strict-reconfig-check` does; what
/// contradicts the members, the control group does when the change is applied.
extension EtcdConnection {
    func serveMemberAdd(_ key: CallKey, _ message: UnsafeRawBufferPointer) {
        guard let request: MemberAddRequest = decode(key, message) else { return }
        guard let urls = peerURLs(request.peerURLs, key) else { return }
        if let refusal = front.objection(toAdding: request) { return fail(key, refusal) }
        let id = front.chooseMemberID()
        let member = MemberRecord(id: id, peerURLs: urls, isLearner: request.isLearner)
        change(key, of: id, .memberAdded(member))
    }

    func serveMemberRemove(_ key: CallKey, _ message: UnsafeRawBufferPointer) {
        guard let request: MemberRemoveRequest = decode(key, message) else { return }
        remove(NodeID(request.id), force: false, key)
    }

    func serveRemoveNode(_ key: CallKey, _ message: UnsafeRawBufferPointer) {
        guard let request: RemoveNodeRequest = decode(key, message) else { return }
        remove(NodeID(request.id), force: request.force, key)
    }

    func serveCancelRemoval(_ key: CallKey, _ message: UnsafeRawBufferPointer) {
        guard let request: CancelRemovalRequest = decode(key, message) else { return }
        change(key, of: NodeID(request.id), .memberRemoval(NodeID(request.id), .cancel))
    }

    private func remove(_ id: NodeID, force: Bool, _ key: CallKey) {
        if let refusal = front.objection(toRemoving: id) { return fail(key, refusal) }
        switch front.record(removing: id, force: force) {
        case .success(let record): change(key, of: id, record)
        case .failure(let status): fail(key, status)
        }
    }

    func serveMemberUpdate(_ key: CallKey, _ message: UnsafeRawBufferPointer) {
        guard let request: MemberUpdateRequest = decode(key, message) else { return }
        guard let urls = peerURLs(request.peerURLs, key) else { return }
        let id = NodeID(request.id)
        change(key, of: id, .memberUpdated(id, peerURLs: urls))
    }

    func serveMemberPromote(_ key: CallKey, _ message: UnsafeRawBufferPointer) {
        guard let request: MemberPromoteRequest = decode(key, message) else { return }
        let id = NodeID(request.id)
        if let refusal = front.objection(toPromoting: id) { return fail(key, refusal) }
        // Asked again by who wants to wait on.
        if front.isBeingPromoted(id) { return awaitVotes(of: id, key) }
        change(key, of: id, .memberPromoted(id))
    }

    private func peerURLs(_ urls: [String], _ key: CallKey) -> [String]? {
        guard !urls.isEmpty, urls.count <= Limits.peerURLsMax,
            urls.allSatisfy({ PeerURL($0) != nil })
        else {
            fail(key, ErrorMapping.badMemberURLs)
            return nil
        }
        return urls.sorted()
    }

    private func change(_ key: CallKey, of member: NodeID, _ record: ClusterRecord) {
        guard let number else { return }
        calls[key]?.work = .changingMembers(member)
        front.shard.propose(record, for: Waiter(client: number, request: key.number))
        wantTurn()
    }

    /// The change was applied here, or refused.
    func changed(_ member: NodeID, _ key: CallKey, _ result: CompletionResult) {
        switch result {
        case .metadataChanged(.refused(let refusal)):
            fail(key, ErrorMapping.status(of: refusal))
        case .metadataChanged:
            front.refreshCluster()
            switch calls[key]?.method {
            case .memberPromote: awaitVotes(of: member, key)
            case .memberRemove where front.shard.metadata?.member(member) != nil:
                awaitVotes(of: member, key)
            // Whoever stops another node next must not count on a vote that is still asked for.
            case .memberRemove where front.shard.groupsWith(voteOf: member) > 0:
                awaitVotes(of: member, key)
            case _: answerChange(of: member, key)
            }
        case .refused(let refusal): fail(key, ErrorMapping.status(of: refusal))
        case .applied, .readable, .leadershipTransferred, .streams: return
        }
    }

    private func awaitVotes(of member: NodeID, _ key: CallKey) {
        guard let number else { return }
        calls[key]?.work = .changingMembers(member)
        let until = front.now + Limits.promotionNanosecondsMax
        front.promotions.append(
            Promotion(member: member, connection: number, call: key, until: until)
        )
    }

    /// Answers a waiting promotion or removal if it is complete or overdue; false while it must wait.
    ///
    /// A removal waits for the member's handover for as long as the client does.
    func conclude(_ wait: inout Promotion) -> Bool {
        let (member, key) = (wait.member, wait.call)
        guard case .changingMembers(member)? = calls[key]?.work, let image = front.shard.metadata
        else { return true }
        if calls[key]?.method == .memberPromote {
            let missing = front.shard.groupsWithout(voteOf: member)
            guard missing == 0 || front.now >= wait.until else { return false }
            if missing == 0 {
                answerChange(of: member, key)
            } else {
                fail(key, ErrorMapping.votesMissing(in: missing))
            }
        } else if image.isLeaving(member) {
            wait.until = front.now + Limits.promotionNanosecondsMax
            return false
        } else if image.member(member) != nil {
            fail(key, ErrorMapping.removalCancelled)
        } else {
            // A keyspace keeps the vote until enough other members have caught up. While the node
            // runs, an early answer would invite the operator to stop it.
            let mayWait = !front.shard.isDown(member) || front.now < wait.until
            if mayWait, front.shard.groupsWith(voteOf: member) > 0 { return false }
            front.refreshCluster()
            answerChange(of: member, key)
        }
        return true
    }

    private func answerChange(of member: NodeID, _ key: CallKey) {
        let header = header(key, 0)
        let members = members(for: key)
        switch calls[key]?.method {
        case .memberAdd:
            let added = members.first { $0.id == member.number }
            answer(key, MemberAddResponse(header: header, member: added, members: members))
        case .memberRemove: answer(key, MemberRemoveResponse(header: header, members: members))
        case .memberUpdate: answer(key, MemberUpdateResponse(header: header, members: members))
        case .memberPromote: answer(key, MemberPromoteResponse(header: header, members: members))
        case .removeNode: answer(key, RemoveNodeResponse())
        case .cancelRemoval: answer(key, CancelRemovalResponse())
        case _: return
        }
    }
}
