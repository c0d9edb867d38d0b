internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// The Cluster service and Martlet's node calls; `OperationsHandler` serves those that change no member.
///
/// All but `ListNodes` run on the home shard.
///
/// This node rejects a change that is unsafe now (`ReconfigurationCheck`). The control group rejects one
/// that conflicts with the member list when it is applied.
final class ClusterHandler: CallHandler {
    /// A promotion or removal that is applied, and waits until every group has followed.
    ///
    /// Until then a group may still need every other node's vote, so an early response would invite the
    /// operator to stop a node that the group depends on.
    private struct VoteWait {
        let member: NodeID
        var until: Instant
    }

    private let calls: ActiveCalls
    private let context: ShardContext
    private let check: ReconfigurationCheck
    private let survey: RemovalSurvey
    private let operations: OperationsHandler

    /// The member that each proposed change is about.
    private var changedMembers = SlotMap<NodeID>()
    private var voteWaits = SlotMap<VoteWait>()

    /// How the calls continue that wait for current metadata.
    private var afterRead = SlotMap<() -> Void>()

    /// The host name by which a call selected its keyspace.
    private var hosts = SlotMap<KeyspaceHost>()

    init(_ calls: ActiveCalls) {
        self.calls = calls
        context = calls.context
        check = ReconfigurationCheck(context)
        survey = RemovalSurvey(context)
        operations = OperationsHandler(calls)
    }

    /// Records the call's authority, so that the member URLs in its response select the same keyspace.
    func setAuthority(_ authority: String?, of call: Call) {
        guard let host = authority.flatMap(KeyspaceHost.init), KeyspaceName.isSound(host.keyspace),
            host.keyspace != KeyspaceName.ofDefault
        else { return }
        hosts.insert(host, for: call.id)
    }

    func receive(_ call: Call, _ message: ByteSlice) {
        guard !call.method.isOperation else { return operations.receive(call, message) }
        switch call.method {
        case .memberList:
            guard let request: MemberListRequest = calls.decode(call, message) else { return }
            if request.linearizable { calls.requestRead(call, of: .control) } else { reply(call) }
        case .listNodes:
            // The call runs where its keyspace is, because it needs a login there.
            context.ask(.home) { front, reply in
                let shard = front.context.shard
                let isPaused = shard.metadata?.hasDeletionPause == true
                reply(
                    ListNodesResponse(nodes: NodeSummary.all(on: shard), isDeletionPaused: isPaused)
                )
            } completion: { [calls] (response: ListNodesResponse) in
                calls.reply(call, response)
            }
        case .memberAdd:
            if let request: MemberAddRequest = calls.decode(call, message) { add(call, request) }
        case .memberRemove:
            guard let request: MemberRemoveRequest = calls.decode(call, message) else { return }
            remove(RemoveNodeRequest(id: request.id), call)
        case .planRemoval:
            guard let request: PlanRemovalRequest = calls.decode(call, message) else { return }
            planRemoval(request, call)
        case .removeNode:
            guard let request: RemoveNodeRequest = calls.decode(call, message) else { return }
            remove(request, call)
        case .cancelRemoval:
            guard let request: CancelRemovalRequest = calls.decode(call, message) else { return }
            propose(call, .memberRemoval(NodeID(request.id), .cancel), about: NodeID(request.id))
        case .memberUpdate:
            guard let request: MemberUpdateRequest = calls.decode(call, message),
                let urls = validate(request.peerURLs, call)
            else { return }
            let id = NodeID(request.id)
            propose(call, .memberUpdated(id, peerURLs: urls), about: id)
        case .memberPromote:
            guard let request: MemberPromoteRequest = calls.decode(call, message) else { return }
            let keyspaces = context.shard.metadata.map { Array($0.keyspaces) } ?? []
            KeyspaceSurvey.run(keyspaces, context) { [unowned self] in
                let halted = $0.filter(\.isHalted).map { GroupID($0.summary.group) }
                if calls.isActive(call) { promote(NodeID(request.id), halted: halted, call) }
            }
        default: preconditionFailure("\(call.method) is not a Cluster method")
        }
    }

    func complete(_ call: Call, _ result: CompletionResult) {
        guard !call.method.isOperation else { return operations.complete(call, result) }
        switch result {
        case .readable: if let next = afterRead.remove(call.id) { next() } else { reply(call) }
        case .metadataChanged(.refused), .refused: calls.fail(call, ifFailed: result)
        case .metadataChanged:
            guard let member = changedMembers[call.id] else { return }
            let shard = context.shard
            let mustWait =
                call.method == .memberPromote
                || call.method == .memberRemove
                    && (shard.metadata?.member(member) != nil
                        || shard.groupsWith(voteOf: member) > 0)
            if mustWait { awaitVotes(of: member, call) } else { reply(call) }
        default: return
        }
    }

    func release(_ call: Call) {
        operations.release(call)
        changedMembers.remove(call.id)
        voteWaits.remove(call.id)
        afterRead.remove(call.id)
        hosts.remove(call.id)
    }

    /// Answers the promotions and removals that are complete or overdue.
    func tick() {
        operations.tick()
        for id in voteWaits.ids {
            guard let call = calls[id], let wait = voteWaits[id] else { continue }
            if call.method == .memberPromote {
                checkPromotion(call, wait)
            } else {
                checkRemoval(call, wait)
            }
        }
    }

    private func add(_ call: Call, _ request: MemberAddRequest) {
        guard let urls = validate(request.peerURLs, call) else { return }
        admit(request, call) { [unowned self] in
            let id = context.settings.chooseMemberID?(urls) ?? check.chooseMemberID()
            let member = MemberRecord(id: id, peerURLs: urls, isLearner: request.isLearner)
            propose(call, .memberAdded(member), about: id)
        }
    }

    /// Calls `then` if the cluster can take another member now, and otherwise fails the call.
    private func admit(_ request: MemberAddRequest, _ call: Call, then: @escaping () -> Void) {
        if let error = check.error(adding: request) { return calls.fail(call, error) }
        guard let inspect = context.settings.storeInspector, let image = context.shard.metadata,
            image.members.count == 1
        else { return then() }
        let inspected = context.callback { [unowned self] (held: StoreInventory) in
            guard calls.isActive(call) else { return }
            if let error = ErrorMapping.growthRefused(by: held) ?? check.error(adding: request) {
                return calls.fail(call, error)
            }
            then()
        }
        inspect(.defaultStore, image, inspected)
    }

    private func planRemoval(_ request: PlanRemovalRequest, _ call: Call) {
        let id = NodeID(request.id)
        let plan: () -> Void = { [unowned self] in
            findRisks(ofRemoving: id, call) { [calls] in
                calls.reply(call, PlanRemovalResponse(risks: $0))
            }
        }
        guard !request.isReplacement else {
            let successor = MemberAddRequest(peerURLs: [], isLearner: true, isReplacement: true)
            return admit(successor, call, then: plan)
        }
        if let error = check.error(removing: id) { return calls.fail(call, error) }
        plan()
    }

    private func findRisks(
        ofRemoving id: NodeID,
        _ call: Call,
        then: @escaping ([RemovalRisk]) -> Void
    ) {
        let begin = { [calls, context, survey] in
            guard context.shard.metadata?.member(id) != nil else {
                return calls.fail(call, ErrorMapping.status(of: MetadataRefusal.memberNotFound(id)))
            }
            survey.run(for: id) { if calls.isActive(call) { then($0) } }
        }
        // This node may not have applied the member's addition or registration yet.
        guard context.shard.metadata?.hasStarted(id) != true else { return begin() }
        afterRead.insert(begin, for: call.id)
        calls.requestRead(call, of: .control)
    }

    private func remove(_ request: RemoveNodeRequest, _ call: Call) {
        let (id, offline) = (NodeID(request.id), RemovalEvidence.offlineRisk)
        calls.audit(call, changing: "member \(id.hex)")
        if let error = check.error(removing: id) { return calls.fail(call, error) }
        findRisks(ofRemoving: id, call) { [unowned self] risks in
            let refused = risks.filter { !request.accept.contains($0.name) }
            guard refused.isEmpty else {
                return calls.fail(call, ErrorMapping.removalRefused(of: id, refused))
            }
            let needsForce = request.force || risks.contains { $0.name == offline }
            beginRemoval(of: id, force: needsForce && request.accept.contains(offline), call)
        }
    }

    /// Nodes may have failed during the survey, so the quorum is checked again.
    private func beginRemoval(of id: NodeID, force: Bool, _ call: Call) {
        if let error = check.error(removing: id) { return calls.fail(call, error) }
        propose(call, check.record(removing: id, force: force), about: id)
    }

    private func promote(_ id: NodeID, halted: [GroupID], _ call: Call) {
        let items = halted.map { context.shard.metadata?.purgeableItem(holding: $0) }
        let live = zip(halted, items).filter { $1 == nil }.map(\.0)
        if let error = check.error(promoting: id, halted: live) { return calls.fail(call, error) }
        if check.isBeingPromoted(id) || context.shard.metadata?.member(id)?.isLearner == true {
            for case let item? in items {
                context.shard.controlPlane.propose(TrashPurge(item, .promotion))
            }
        }
        // A client repeats the call to keep waiting. Tools that promote every listed learner would retry
        // a standby forever, or remove it, if that failed.
        if check.isBeingPromoted(id) || context.shard.metadata?.isStandby(id) == true {
            return awaitVotes(of: id, call)
        }
        propose(call, .memberPromoted(id), about: id)
    }

    /// Returns the peer URLs in sorted order, or fails the call and returns nil.
    private func validate(_ urls: [String], _ call: Call) -> [String]? {
        guard !urls.isEmpty, urls.count <= Limits.peerURLsMax,
            urls.allSatisfy({ PeerURL($0) != nil })
        else {
            calls.fail(call, ErrorMapping.badMemberURLs)
            return nil
        }
        return urls.sorted()
    }

    private func propose(_ call: Call, _ record: ClusterRecord, about member: NodeID) {
        calls.audit(call, changing: "member \(member.hex)")
        changedMembers.insert(member, for: call.id)
        context.shard.propose(record, for: call.waiter)
        calls.tracer.didPropose(call, to: .control)
        context.requestTurn()
    }

    private func awaitVotes(of member: NodeID, _ call: Call) {
        let until = context.now + Limits.promotionNanosecondsMax
        voteWaits.insert(VoteWait(member: member, until: until), for: call.id)
    }

    private func checkPromotion(_ call: Call, _ wait: VoteWait) {
        let missing = context.shard.groupsWithout(voteOf: wait.member)
        if missing == 0 {
            reply(call)
        } else if context.now >= wait.until {
            calls.fail(call, ErrorMapping.votesMissing(in: missing))
        }
    }

    /// A removal waits for the member's handover for as long as the client does.
    private func checkRemoval(_ call: Call, _ wait: VoteWait) {
        let (shard, member) = (context.shard, wait.member)
        guard let image = shard.metadata else { return }
        if image.isLeaving(member) { return awaitVotes(of: member, call) }
        if image.member(member) != nil { return calls.fail(call, ErrorMapping.removalCancelled) }
        // A keyspace keeps the vote until enough other members have caught up.
        let mayWait = !shard.isDown(member) || context.now < wait.until
        if !mayWait || shard.groupsWith(voteOf: member) == 0 { reply(call) }
    }

    private func reply(_ call: Call) {
        // As in etcd, the member list has no revision.
        let header = calls.header(call, revision: 0)
        let all = context.members
        let local = all.first { $0.id == context.shard.node }
        let members = (hosts[call.id]?.rewriting(all, local: local) ?? all).map {
            Member($0, in: context.shard.metadata)
        }
        switch call.method {
        case .memberList: calls.reply(call, MemberListResponse(header: header, members: members))
        case .memberAdd:
            let added = members.first { $0.id == changedMembers[call.id]?.number }
            calls.reply(call, MemberAddResponse(header: header, member: added, members: members))
        case .memberRemove:
            calls.reply(call, MemberRemoveResponse(header: header, members: members))
        case .memberUpdate:
            calls.reply(call, MemberUpdateResponse(header: header, members: members))
        case .memberPromote:
            calls.reply(call, MemberPromoteResponse(header: header, members: members))
        case .removeNode: calls.reply(call, RemoveNodeResponse())
        case .cancelRemoval: calls.reply(call, CancelRemovalResponse())
        default: preconditionFailure("\(call.method) does not return members")
        }
    }
}
