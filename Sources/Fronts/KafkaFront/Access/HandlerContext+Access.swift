internal import MartletController
internal import MartletModel
internal import MartletNodeRuntime

// The checks for a request that has waited since its admission.
extension HandlerContext {
    /// Why the request may no longer take effect; `isAllowed` is asked only if the ACLs have changed.
    func recheck(
        _ call: Call,
        isAllowed: (Authorizer) -> Bool = { _ in true }
    ) -> RequestRejection? {
        pipeline.recheck(call.scope.identity, call.scope.login) {
            // This shard's metadata may be older than that of the connection's shard.
            quotas.tenancy.version <= call.scope.tenancyVersion
                || isAllowed(Authorizer(context: self, call: reauthorized(call)))
        }
    }

    /// The call under this shard's current ACLs.
    func reauthorized(_ call: Call) -> Call {
        var (call, identity) = (call, call.scope.identity)
        // Clients take a denial as final, so the end of a login must first close their connection.
        if call.client.isClosed,
            pipeline.recheck(identity, call.scope.login, whileCatchingUp: true) != nil
        {
            identity = Identity(tenant: identity.tenant, user: nil)
        } else if quotas.tenancy.version == call.scope.tenancyVersion {
            return call
        }
        call.scope = CallerScope(
            identity,
            call.scope.login,
            from: call.scope.host,
            in: quotas.tenancy
        )
        return call
    }

    /// Continues a read under the current ACLs once the node is ready, or else ends its connection.
    func resume(_ call: Call, _ body: @escaping (Call) -> Void) {
        deferred.run(
            when: { [pipeline] in pipeline.isReady },
            by: now + Limits.catchUpNanosecondsMax,
            for: call.scope.holder
        ) { [unowned self] in
            recheck(call) == nil ? body(reauthorized(call)) : disconnect(call)
        }
    }
}
