internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime

// Describes calls to the pipeline. The keyspace's state machine knows no ACLs, so a cluster identity is
// authorized here, and its commands then have the server's login.
extension ActiveCalls {
    /// Why the call may not go on according to the current metadata; nil if it may.
    ///
    /// A call outlasts a catch-up, during which ``awaitsMetadata(_:)`` holds its results back.
    func denial(of call: Call) -> GRPCStatus? {
        guard call.method.policy != .open else { return nil }
        if let status = credentialFailure(of: call) { return status }
        guard let grant = grant(of: call) else {
            return isDeniedWithoutLogin(call) ? ErrorMapping.permissionDenied : nil
        }
        return context.pipeline.recheck(call.request.identity, grant.login, whileCatchingUp: true) {
            policyAllows(call, grant) && staysInScope(call, grant)
        }.map { status(of: $0, grant) }
    }

    /// Admits and charges one request of a call that has passed the `ReadinessGate`, or says why not.
    func rejection(
        admitting call: Call,
        _ cost: RequestCost,
        returnsData: @autoclosure () -> Bool = false
    ) -> GRPCStatus? {
        // Management is authorized once the node has read the current metadata.
        let isDeferred = call.method.right == .rootOfCluster
        if !isDeferred, let status = credentialFailure(of: call) { return status }
        let grant = isDeferred ? nil : grant(of: call)
        return context.pipeline.admit(
            call.request.identity,
            grant?.login ?? .deferred,
            cost,
            returnsData: returnsData(),
            whileCatchingUp: true,
            isAllowed: {
                grant.map { policyAllows(call, $0) } ?? (isDeferred || !isDeniedWithoutLogin(call))
            }
        ).map { status(of: $0, grant) }
    }

    /// The status that ends a stream or a waiting call that may not go on.
    func interruption(of call: Call) -> GRPCStatus {
        call.isProvisional && context.gate.isReplacingMetadata || isReplaying(to: call)
            ? ErrorMapping.catchingUp : ErrorMapping.rightsChanged
    }

    /// Fails the call and returns false unless its method's policy still admits it.
    func authorize(_ call: Call) -> Bool {
        guard let status = denial(of: call) else { return true }
        fail(call, status)
        return false
    }

    /// Throws if the ACLs withhold one of these rights in the call's keyspace.
    func require(_ rights: @autoclosure () -> KeyspaceRights, _ call: Call) throws(KeyspaceError) {
        let isAllowed =
            call.login == .server
            ? context.access.grant(of: call.caller, in: call.group).rights(for: call.method)
                .isSuperset(of: rights())
            : !isDenied(rights(), call)
        guard isAllowed else { throw .access(.permissionDenied) }
    }

    /// Fails the call and returns false unless the caller has the role root in `group` or its equivalent.
    func requireRoot(_ call: Call, in group: GroupID) -> Bool {
        if call.caller.isChecked, !call.method.policy.selectsKeyspace {
            if authorize(call), !isClusterAdmin(call) { fail(call, ErrorMapping.permissionDenied) }
            return isActive(call)
        }
        guard let machine = context.shard.keyspace(group) else {
            fail(call, ErrorMapping.keyspaceGone)
            return false
        }
        do throws(KeyspaceError) {
            try require(.alter, call)
            try machine.keyspace.authorizeAll(by: call.login)
            return true
        } catch {
            fail(call, error)
            return false
        }
    }

    /// Whether the caller may still read the keys of these events.
    func mayRead(_ events: [Event], _ call: Call) -> Bool {
        guard !events.isEmpty else { return true }
        guard denial(of: call) == nil, !isReplaying(to: call) else { return false }
        guard areInScope(events, of: call) else { return false }
        guard let machine = machine(call), machine.isGuarded else { return true }
        return (try? machine.keyspace.authorize(events, by: call.login)) != nil
    }

    /// What the caller of a management call may administer, according to the current metadata.
    func authority(of call: Call) -> CallAuthority {
        let caller = call.caller
        let isClusterAdmin = isClusterAdmin(call)
        if isClusterAdmin, !context.access.isRequired, !caller.isChecked, !hasRootRole(call) {
            return CallAuthority(
                inOpenCluster: context.access.tenancy,
                of: call.request.identity,
                from: caller.host
            )
        }
        let identity = caller.isClusterIdentity ? caller.identity : call.request.identity
        let permissions =
            caller.isClusterIdentity && context.access.isRequired || isClusterAdmin
            ? Permissions(of: identity, from: caller.host, in: context.access.tenancy) : nil
        return CallAuthority(
            identity: call.request.identity,
            host: caller.host,
            isClusterAdmin: isClusterAdmin,
            isTenantAdmin: isClusterAdmin || permissions?.isTenantAdmin == true,
            hasRootRole: hasRootRole(call),
            permissions: permissions
        )
    }

    /// Admits and charges a request, or ends the call and returns false.
    func admit(
        _ call: Call,
        _ cost: RequestCost,
        returnsData: @autoclosure () -> Bool = false
    ) -> Bool {
        guard let status = rejection(admitting: call, cost, returnsData: returnsData()) else {
            context.countRequest(of: call, cost.transfer)
            return true
        }
        guard status.reason == .throttled else {
            interrupt(call, status)
            return false
        }
        let isDelayed =
            context.quotas.isShedding && !call.method.streamsRequests
            && rejections.add(call, at: context.now)
        if !isDelayed { end(call, status) }
        return false
    }

    /// Ends a call that has lost its access, and returns whether it may go on.
    func reauthorize(_ call: Call) -> Bool {
        guard let status = denial(of: call) else { return true }
        interrupt(call, status)
        return false
    }

    func sendDueRejections() {
        while let call = rejections.takeDue(at: context.now) {
            if isActive(call) { end(call, ErrorMapping.throttled) }
        }
    }

    /// Fails a write that must not reach the log, and returns false.
    func mayPropose(_ call: Call) -> Bool {
        if let status = DurableGuard(shard: context.shard).rejection(ofProposing: call) {
            end(call, status)
            return false
        }
        // A provisional write without a leader could commit before the metadata has caught up.
        guard call.isProvisional, !context.gate.wasCurrent, !context.hasLeader(call.group) else {
            return true
        }
        fail(call, ErrorMapping.noLeader)
        return false
    }

    /// Whether the caller's tenant may store more.
    func mayGrow(_ call: Call) -> Bool {
        context.pipeline.mayGrow(
            call.request.identity,
            targetBytes: call.caller.isChecked ? machine(call)?.keyspace.byteCount ?? 0 : 0
        )
    }

    /// Whether the call must not be served yet, because the node may have missed the caller's revocation.
    func awaitsMetadata(_ call: Call) -> Bool {
        !context.pipeline.isReady && !call.caller.identity.has(.fullAccess)
    }

    /// A stream ends with `Unavailable`, so that its client logs in again.
    private func interrupt(_ call: Call, _ status: GRPCStatus) {
        call.method.streamsRequests ? end(call, interruption(of: call)) : fail(call, status)
    }

    /// Nil in a cluster that leaves authentication to its keyspaces.
    private func grant(of call: Call) -> AccessControl.Grant? {
        call.caller.isChecked ? context.access.grant(of: call.caller, in: call.group) : nil
    }

    /// Why the way in which the session identified the caller no longer applies.
    private func credentialFailure(of call: Call) -> GRPCStatus? {
        if call.isProvisional, context.gate.isReplacingMetadata { return ErrorMapping.noLeader }
        guard call.caller.isChecked == context.access.governs(call.caller.identity) else {
            return ErrorMapping.securityChanged
        }
        if call.caller.isProtected, call.method.isLong, machine(call)?.isGuarded == false {
            return ErrorMapping.securityChanged
        }
        let isValid = !call.caller.isChecked || call.login == .server || isKeyspaceLoginValid(call)
        return isValid ? nil : ErrorMapping.invalidToken
    }

    private func policyAllows(_ call: Call, _ grant: AccessControl.Grant) -> Bool {
        guard grant.failure == nil else { return false }
        return switch call.method.policy {
        case .open, .authenticated: true
        case .keyspace(let needed) where isDenied(needed, call): false
        case .keyspace where call.login != .server: true
        // The role root of the default keyspace administers the cluster.
        case .keyspace where call.group == .defaultKeyspace && call.method.changesUsers:
            isClusterAdmin(call)
        case .keyspace(let needed):
            grant.rights(for: call.method).isSuperset(of: needed)
                || call.method.acceptsTenantPrefix && isClusterAdmin(call)
        case .tenant: call.caller.isClusterIdentity || isClusterAdmin(call)
        case .cluster: isClusterAdmin(call)
        }
    }

    /// Whether a deny rule covers the caller, who may be one of the keyspace's own users.
    private func isDenied(_ rights: @autoclosure () -> KeyspaceRights, _ call: Call) -> Bool {
        guard context.access.hasDenyRules, call.method.policy.selectsKeyspace,
            !call.caller.identity.isService
        else { return false }
        var caller = call.caller
        if call.login != .server { caller.identity = call.request.identity }
        return !context.access.grant(of: caller, in: call.group).denied.isDisjoint(with: rights())
    }

    /// Whether a deny rule covers the method in a cluster that requires no login.
    private func isDeniedWithoutLogin(_ call: Call) -> Bool {
        // Only the node that executes the call knows the keyspace's users.
        guard context.access.hasDenyRules, call.role != .forwarding else { return false }
        return switch call.method.policy {
        case .keyspace(let needed): isDenied(needed, call)
        case .cluster: authority(of: call).isDeniedAdmin
        case .open, .authenticated, .tenant: false
        }
    }

    private func status(of rejection: RequestRejection, _ grant: AccessControl.Grant?) -> GRPCStatus
    {
        switch rejection {
        case .notReady: ErrorMapping.notCaughtUp
        case .loginRequired: ErrorMapping.notLoggedIn
        case .loginEnded: grant?.failure ?? ErrorMapping.invalidToken
        case .denied: grant?.failure ?? ErrorMapping.permissionDenied
        case .tooManyConnections, .auditBacklog, .throttled: ErrorMapping.throttled
        }
    }

    /// Whether a call that a cut-off replica admitted would now see old changes under old permissions.
    private func isReplaying(to call: Call) -> Bool {
        call.wasCutOff && context.shard.readiness(of: call.group) == .catchingUp
    }

    /// Everyone is an admin of a cluster that has neither kind of authentication.
    private func isClusterAdmin(_ call: Call) -> Bool {
        let caller = call.caller
        guard caller.identity.tenant == .default else { return false }
        guard context.access.governs(caller.identity) else {
            let isOpen = context.shard.keyspace(.defaultKeyspace)?.isGuarded == false
            return !caller.isChecked && (isOpen || hasRootRole(call))
        }
        return context.access.grant(of: caller, in: .defaultKeyspace).isTenantAdmin
            || hasRootRole(call)
    }

    private func hasRootRole(_ call: Call) -> Bool {
        guard call.login != .server, call.caller.identity.tenant == .default,
            let machine = context.shard.keyspace(.defaultKeyspace), machine.isGuarded
        else { return false }
        return (try? machine.keyspace.authorizeAll(by: call.login)) != nil
    }

    /// A keyspace that disables its authentication admits every login, so its users lose their access.
    private func isKeyspaceLoginValid(_ call: Call) -> Bool {
        guard let machine = machine(call), machine.isGuarded else { return false }
        let access = machine.keyspace.access
        // A user that this replica has not applied yet is authorized when its request executes.
        return call.login.number > access.revision || access.user(of: call.login) != nil
    }
}
