internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// What a session knows about a call before it has an executing half.
struct CallQuery {
    let method: EtcdMethod

    /// The keyspace that the request selects, by its name within the caller's tenant.
    let keyspace: String?

    /// The client's IP address.
    let host: String

    /// See `ConnectionPolicy.isProtected`.
    let isProtected: Bool

    /// Whether one of the node's services makes the call, having checked its own caller's ACLs.
    let isService: Bool
    let timeoutNanoseconds: UInt64?

    /// Whether the metadata is brought up to date before the call is denied by it.
    let refreshesMetadata: Bool

    /// The caller in a cluster that requires no login.
    var uncheckedCaller: Caller {
        var caller = Caller(host: host)
        caller.identity.isService = isService
        return caller
    }

    /// The parts of a keyspace name with a tenant's prefix, if the method accepts one.
    var qualifiedKeyspace: (tenant: String, local: String)? {
        method.acceptsTenantPrefix ? keyspace.flatMap(TenantName.split) : nil
    }
}

/// The keyspace in which a call executes, and its caller.
struct CallTarget {
    var group: GroupID
    var caller: Caller
}

/// Identifies the caller of a call, and finds its keyspace among those of the caller's tenant.
///
/// A caller that is not authenticated gets the same error whether or not the keyspace exists.
final class CallResolver {
    typealias Completion = (Result<CallTarget, GRPCStatus>) -> Void

    private let context: ShardContext
    private let keyspaces: KeyspaceResolver
    private let identifier: CallerIdentifier

    init(_ context: ShardContext, _ keyspaces: KeyspaceResolver, _ identifier: CallerIdentifier) {
        self.context = context
        self.keyspaces = keyspaces
        self.identifier = identifier
    }

    /// Throws if the node cannot take the call beside its connection's open `calls`, of which some are `recipes`.
    func checkAvailability(
        of method: EtcdMethod,
        beside calls: Int,
        recipes: Int
    ) throws(GRPCStatus) {
        if context.isShuttingDown { throw ErrorMapping.stopped }
        // Old metadata may list the node as a learner although it has been promoted since.
        if context.isLearner, !method.isServedByLearner {
            throw context.gate.rejection(of: .init(method: method)) ?? ErrorMapping.learner
        }
        if method.runsRecipe, recipes >= Limits.recipesPerConnectionMax { throw .tooManyInQueue }
        if method.isLong, calls >= context.settings.streamCapacity - Limits.streamsReserved {
            throw GRPCStatus(
                .resourceExhausted,
                "martlet: too many streams on this connection: open another, or share a stream"
            )
        }
    }

    /// The call's target, or nil if `resolve` must find it; that includes most calls that are denied.
    func lookUp(_ query: CallQuery, _ metadata: some CallMetadata) throws(GRPCStatus) -> CallTarget?
    {
        let (policy, unchecked) = (query.method.policy, query.uncheckedCaller)
        guard query.method != .authenticate, context.pipeline.isReady || policy == .open
        else {
            return nil
        }
        guard query.qualifiedKeyspace == nil else { return nil }
        guard context.access.governs(metadata.assertedIdentity) else {
            if policy != .open, isOfNamedTenant(metadata.token) || isOIDC(metadata.token) {
                return nil
            }
            if query.isProtected, policy != .open {
                guard policy.selectsKeyspace, let group = try? keyspaces.lookUp(query.keyspace),
                    context.owner(of: group) == context.shard.id, context.requiresLogin(in: group)
                else { return nil }
                return CallTarget(group: group, caller: Caller(host: query.host, isProtected: true))
            }
            let group = try keyspaces.lookUp(query.keyspace)
            return group.map { CallTarget(group: $0, caller: unchecked) }
        }
        guard policy != .open else { return CallTarget(group: .defaultKeyspace, caller: unchecked) }
        guard let caller = try? identifier.lookUp(metadata, host: query.host),
            let group = policy.selectsKeyspace
                ? try? keyspaces.lookUp(query.keyspace, of: caller.identity.tenant)
                : .defaultKeyspace
        else { return nil }
        let target = CallTarget(group: group, caller: caller)
        guard denial(of: target, policy) == nil else { return nil }
        if query.refreshesMetadata, caller.isClusterIdentity, case .keyspace(let needed) = policy,
            !context.access.grant(of: caller, in: group).rightsOnSomeKeys.isSuperset(of: needed)
        {
            return nil
        }
        return target
    }

    /// Calls `completion` once on this shard, possibly before returning.
    func resolve(
        _ query: CallQuery,
        _ metadata: StoredCallMetadata,
        completion: @escaping Completion
    ) {
        guard query.method.policy != .open else { return resolveUnchecked(query, completion) }
        let need = ReadinessGate.Need(method: query.method, requiresLeader: metadata.requiresLeader)
        context.gate.wait(for: need) { [unowned self] in
            if let failure = $0 { return completion(.failure(failure)) }
            if !context.access.isRequired, isOIDC(metadata.token) {
                return context.sync.confirm { [unowned self] failure in
                    if let failure { return completion(.failure(failure)) }
                    identify(query, metadata, completion)
                }
            }
            // The cluster may have just been secured through another node.
            let mayBeSecured = context.access.isRequired || query.isProtected
            guard mayBeSecured, query.refreshesMetadata, metadata.hasCredentials else {
                return identify(query, metadata, completion)
            }
            context.sync.refresh { [unowned self] in identify(query, metadata, completion) }
        }
    }

    /// Resolves an `Authenticate` call, whose tenant is the prefix of the user name in its request.
    func resolveLogin(
        _ query: CallQuery,
        _ metadata: StoredCallMetadata,
        request: ByteSlice,
        completion: @escaping Completion
    ) {
        context.gate.wait(for: .init(requiresLeader: metadata.requiresLeader)) { [unowned self] in
            if let failure = $0 { return completion(.failure(failure)) }
            // Otherwise a lagging node would tell the client that it needs no token.
            context.sync.refresh { [unowned self] in
                guard context.access.isRequired else { return resolveUnchecked(query, completion) }
                let screened = request.hasLongCombiningRun ? ByteSlice.empty : request
                let name = (try? AuthenticateRequest(decoding: screened))?.name ?? ""
                let tenant = context.shard.metadata?.identity(ofLogin: name)?.tenant ?? .default
                keyspaces.resolve(query.keyspace, of: tenant) { result in
                    let group = try? result.get()
                    let caller = Caller(
                        identity: Identity(tenant: tenant, user: nil),
                        credential: .login(triesKeyspaceUsers: group != nil),
                        host: query.host
                    )
                    completion(
                        .success(CallTarget(group: group ?? .defaultKeyspace, caller: caller))
                    )
                }
            }
        }
    }

    /// Calls `completion` once this shard's replica of the target may answer, or with the reason to give up.
    func awaitReplica(
        of target: CallTarget,
        _ query: CallQuery,
        _ metadata: StoredCallMetadata,
        completion: @escaping Completion
    ) {
        let need = ReadinessGate.Need(
            method: query.method,
            group: target.group,
            requiresLeader: metadata.requiresLeader
        )
        context.gate.wait(for: need) { completion($0.map { .failure($0) } ?? .success(target)) }
    }

    private func resolveUnchecked(_ query: CallQuery, _ completion: @escaping Completion) {
        if let name = query.qualifiedKeyspace {
            // Everyone is an admin of a cluster that has neither kind of authentication.
            return context.ask(.home) { front, reply in
                let home = front.context
                home.gate.wait(for: .init(method: .range, group: .defaultKeyspace)) {
                    [unowned home] failure in
                    reply((failure, home.shard.keyspace(.defaultKeyspace)?.isGuarded == false))
                }
            } completion: { [unowned self] (state: (failure: GRPCStatus?, isOpen: Bool)) in
                if let failure = state.failure { return completion(.failure(failure)) }
                let caller = Caller(host: query.host)
                findKeyspace(name, query, of: caller, isAdmin: state.isOpen, completion)
            }
        }
        keyspaces.resolve(query.keyspace) { result in
            completion(result.map { CallTarget(group: $0, caller: query.uncheckedCaller) })
        }
    }

    /// In a cluster that requires no login, another host reaches only keyspaces that require their own.
    ///
    /// The users of `default` guard the management calls. A node cannot tell for a keyspace that it lacks.
    private func resolveProtected(_ query: CallQuery, _ completion: @escaping Completion) {
        resolveUnchecked(query) { [unowned self] result in
            let selected = query.method.policy.selectsKeyspace ? try? result.get().group : nil
            let group = selected ?? .defaultKeyspace
            context.ask(context.owner(of: group)) { front, reply in
                let owner = front.context
                owner.gate.wait(for: .init(method: .range, group: group)) {
                    [unowned owner] failure in
                    let refusal = GRPCStatus(
                        .permissionDenied,
                        "martlet: " + ConnectionPolicy.refusal(on: "etcd")
                    )
                    reply(failure ?? (owner.requiresLogin(in: group) ? nil : refusal))
                }
            } completion: { (failure: GRPCStatus?) in
                let caller = Caller(host: query.host, isProtected: true)
                completion(
                    failure.map { .failure($0) }
                        ?? result.map { CallTarget(group: $0.group, caller: caller) }
                )
            }
        }
    }

    private func identify(
        _ query: CallQuery,
        _ metadata: StoredCallMetadata,
        _ completion: @escaping Completion
    ) {
        // In an open cluster a keyspace may still have users of its own, whom a backup does not know.
        guard context.access.governs(metadata.assertedIdentity) else {
            guard isOfNamedTenant(metadata.token) else {
                return query.isProtected
                    ? resolveProtected(query, completion) : resolveUnchecked(query, completion)
            }
            return completion(.failure(ErrorMapping.securityChanged))
        }
        identifier.identify(metadata, host: query.host) { [unowned self] result in
            switch result {
            case .success(let caller): findKeyspace(query, of: caller, completion)
            case .failure(let status): deny(query, Caller(host: query.host), status, completion)
            }
        }
    }

    private func findKeyspace(
        _ query: CallQuery,
        of caller: Caller,
        _ completion: @escaping Completion
    ) {
        let policy = query.method.policy
        let management = CallTarget(group: .defaultKeyspace, caller: caller)
        if let status = denial(of: management, policy) {
            return deny(query, caller, status, completion)
        }
        guard policy.selectsKeyspace else { return completion(.success(management)) }
        if let name = query.qualifiedKeyspace {
            let isAdmin =
                caller.isClusterIdentity
                && context.access.tenancy.isClusterAdmin(caller.identity, from: caller.host)
            return findKeyspace(name, query, of: caller, isAdmin: isAdmin, completion)
        }
        keyspaces.resolve(query.keyspace, of: caller.identity.tenant) { [unowned self] result in
            switch result {
            case .success(let group): completion(.success(CallTarget(group: group, caller: caller)))
            case .failure(let status) where caller.isClusterIdentity: completion(.failure(status))
            case .failure: deny(query, caller, ErrorMapping.rejection(of: caller), completion)
            }
        }
    }

    /// An OIDC token may name a tenant, so only a cluster that is confirmed to be open ignores it.
    private func isOIDC(_ token: ByteSlice?) -> Bool {
        guard let token, context.tokens != nil else { return false }
        return TokenKind(token) == .bearer
    }

    /// Whether the token was issued in a tenant other than `default`.
    ///
    /// A lagging node may not know yet that the cluster is secured. If it ignored such a token, the
    /// tenant would read and write the keyspaces of `default`.
    private func isOfNamedTenant(_ token: ByteSlice?) -> Bool {
        guard let token else { return false }
        switch TokenKind(token) {
        case .bearer: return false
        case .keyspace(let tenant, _): return tenant != .default
        case .cluster: return ClusterToken.namesUnknownTenant(token, among: context.access.users)
        }
    }

    /// Finds `TENANT/KEYSPACE` for a cluster admin or one of that tenant's identities.
    private func findKeyspace(
        _ name: (tenant: String, local: String),
        _ query: CallQuery,
        of caller: Caller,
        isAdmin: Bool,
        _ completion: @escaping Completion
    ) {
        let tenant = context.access.tenancy[name: name.tenant]?.id
        guard isAdmin || caller.isClusterIdentity && tenant == caller.identity.tenant else {
            return deny(query, caller, ErrorMapping.permissionDenied, completion)
        }
        guard let tenant else {
            return completion(.failure(ErrorMapping.unknown(keyspace: "\(name.tenant)/…")))
        }
        keyspaces.resolve(name.local, of: tenant) { result in
            completion(result.map { CallTarget(group: $0, caller: caller) })
        }
    }

    /// Why the caller can do nothing in any keyspace; the executing half decides the rest.
    private func denial(of target: CallTarget, _ policy: CallPolicy) -> GRPCStatus? {
        let caller = target.caller
        guard caller.isClusterIdentity else {
            // Of the keyspaces' own users, only those of the cluster's default keyspace can be admins.
            let isPossible = policy.selectsKeyspace || caller.identity.tenant == .default
            return isPossible ? nil : ErrorMapping.permissionDenied
        }
        if context.hasExpired(caller) { return ErrorMapping.invalidToken }
        return context.access.grant(of: caller, in: target.group).failure
    }

    private func deny(
        _ query: CallQuery,
        _ caller: Caller,
        _ status: GRPCStatus,
        _ completion: Completion
    ) {
        if status.isDenial {
            let name = query.keyspace.flatMap { KeyspaceName.isUsable($0) ? $0 : "(invalid)" }
            let resource =
                query.method.policy.selectsKeyspace
                ? "keyspace \(name ?? KeyspaceName.ofDefault)" : "cluster"
            context.audit(query.method, by: caller, resource: resource, .denied)
        }
        completion(.failure(query.method.failure(status)))
    }
}

extension ShardContext {
    /// Whether this shard's replica of a keyspace has caught up, and has etcd's authentication enabled.
    fileprivate func requiresLogin(in group: GroupID) -> Bool {
        shard.keyspace(group)?.isGuarded == true && gate.admits(.init(method: .range, group: group))
    }
}
