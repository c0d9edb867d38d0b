internal import MartletAccess
internal import MartletBytes
internal import MartletController
internal import MartletCredentials
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletKeyspaceModel
internal import MartletModel
internal import MartletSessions

/// The Tenants service, which runs on the home shard.
///
/// The dispatcher passes a request on after a linearizable read of the metadata. It is answered after a
/// `KeyspaceSurvey`, so what the response says then holds on every shard of this node.
final class TenantsHandler: CallHandler {
    private let calls: ActiveCalls
    private let context: ShardContext
    private let responses: ResponseWriter
    private var proposals = SlotMap<TenancyProposal>()
    private var certificateNames = SlotMap<String>()

    init(_ calls: ActiveCalls, _ responses: ResponseWriter) {
        self.calls = calls
        self.responses = responses
        context = calls.context
    }

    /// Notes the certificate of a caller that is anonymous until authentication is required.
    func setCertificateName(_ name: String?, of call: Call) {
        if let name { certificateNames.insert(name, for: call.id) }
    }

    func receive(_ call: Call, _ message: ByteSlice) { plan(call, message, verifiedUser: nil) }

    func complete(_ call: Call, _ result: CompletionResult) {
        guard let proposal = proposals.remove(call.id) else { return }
        switch result {
        case .refused(.olderNodes): calls.fail(call, ErrorMapping.needsTenancy)
        case .metadataChanged(.refused): calls.fail(call, ifFailed: result)
        case .metadataChanged(let delta):
            auditClippedDetails(of: proposal, call)
            reply(call, proposal.response(context.shard.metadata ?? MetadataImage(), delta))
        default: calls.fail(call, ifFailed: result)
        }
    }

    func release(_ call: Call) {
        proposals.remove(call.id)
        certificateNames.remove(call.id)
    }

    private func plan(_ call: Call, _ request: ByteSlice, verifiedUser: String?) {
        if call.method == .suspendTenant,
            (try? SuspendTenantRequest(decoding: request))?.isSuspended == false
        {
            calls.audit(call, as: "ResumeTenant")
        }
        guard let image = context.shard.metadata else {
            return calls.fail(call, ErrorMapping.noLeader)
        }
        let proven =
            call.caller.isClusterIdentity
            ? call.caller.identity : certificateNames[call.id].flatMap(image.identity(ofLogin:))
        let caller = TenantsCaller(
            authority: calls.authority(of: call),
            clusterIdentity: verifiedUser.map { Identity(user: $0) } ?? proven ?? .anonymous,
            isRootRoleEnabled: context.shard.keyspace(.defaultKeyspace)?.isGuarded == true
        )
        let step: TenantsPlanner.Step
        do throws(GRPCStatus) {
            let planner = TenantsPlanner(
                image: image,
                caller: caller,
                acceptsTokens: context.tokens != nil
            )
            step = try planner.plan(call.method, request)
        } catch {
            return calls.fail(call, error)
        }
        switch step {
        case .reply(let response): reply(call, response)
        case .propose(let proposal):
            calls.audit(call, changing: proposal.description)
            proposals.insert(proposal, for: call.id)
            context.shard.propose(.tenancyChanged(proposal.change), for: call.waiter)
            calls.tracer.didPropose(call, to: .control)
            context.requestTurn()
        case .verify(let user, let password):
            let credential = image.users.credential(of: user)
            calls.offload(call) {
                .success(credential.accepts(password: password))
            } then: { [unowned self] (isAccepted: Bool) in
                guard isAccepted else { return calls.fail(call, ErrorMapping.authenticationFailed) }
                if calls.authorize(call) { plan(call, request, verifiedUser: user) }
            }
        }
    }

    private func reply(_ call: Call, _ response: some WireMessage) {
        KeyspaceSurvey.run([], context) { [responses] _ in responses.reply(call, response) }
    }

    /// Gives each detail its own event if the call's event cannot hold them all, so that none is hidden.
    private func auditClippedDetails(of proposal: TenancyProposal, _ call: Call) {
        guard proposal.description.count > Limits.auditResourceCharactersMax else { return }
        var caller = call.caller
        caller.identity = call.request.identity
        for detail in proposal.details {
            let resource = "\(proposal.subject): \(detail)"
            context.audit(call.method, by: caller, resource: resource, .succeeded)
        }
    }
}
