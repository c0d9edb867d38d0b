internal import MartletController
internal import MartletCryptography
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime

/// The Tenants service, which runs on the home shard.
///
/// The dispatcher passes a request on after a linearizable read of the metadata. It is answered after a
/// `KeyspaceSurvey`, so what the response says then holds on every shard of this node.
final class TenantsHandler: CallHandler {
    private let calls: ActiveCalls
    private let context: ShardContext
    private let responses: ResponseWriter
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

    func receive(_ call: Call, _ message: ByteSlice) {
        func serve<Request: AdminOperation & WireMessage, Response: WireMessage>(
            _ type: Request.Type,
            _ respond: @escaping (Request.Output) -> Response
        ) {
            guard let request: Request = calls.decode(call, message) else { return }
            calls.perform(request, call) { [unowned self] in reply(call, respond($0)) }
        }
        let tenant = { (summary: TenantSummary) in TenantResponse(tenant: summary) }
        switch call.method {
        case .describeSecurity: serve(DescribeSecurityRequest.self) { $0 }
        case .createTenant: serve(CreateTenantRequest.self, tenant)
        case .listTenants: serve(ListTenantsRequest.self) { ListTenantsResponse(tenants: $0) }
        case .describeTenant: serve(DescribeTenantRequest.self, tenant)
        case .updateTenant: serve(UpdateTenantRequest.self, tenant)
        case .suspendTenant: serve(SuspendTenantRequest.self, tenant)
        case .deleteTenant: serve(DeleteTenantRequest.self, tenant)
        case .setQuotas: serve(SetQuotasRequest.self, tenant)
        case .addACLs: serve(AddACLsRequest.self) { $0 }
        case .listACLs: serve(ListACLsRequest.self) { $0 }
        case .removeACLs: serve(RemoveACLsRequest.self) { $0 }
        case .setSecurity:
            guard let request: SetSecurityRequest = calls.decode(call, message) else { return }
            let certified = certificateNames[call.id].flatMap {
                context.shard.metadata?.identity(ofLogin: $0)
            }
            setSecurity(
                request,
                call,
                as: call.caller.isClusterIdentity ? call.caller.identity : certified ?? .anonymous
            )
        default: preconditionFailure("\(call.method) is not a Tenants method")
        }
    }

    func release(_ call: Call) { certificateNames.remove(call.id) }

    private func setSecurity(_ request: SetSecurityRequest, _ call: Call, as proven: Identity) {
        calls.perform(SetSecurity(request, proven: proven), call) { [unowned self] response in
            if let response { return reply(call, response) }
            calls.checkPassword(call, of: request.user, ByteSlice(request.password)) {
                [unowned self] identity in
                if calls.authorize(call) { setSecurity(request, call, as: identity) }
            }
        }
    }

    private func reply(_ call: Call, _ response: some WireMessage) {
        KeyspaceSurvey.run([], context) { [responses] _ in responses.reply(call, response) }
    }
}
