internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

// Cluster users and keyspace users share one count per name, so the throttle does not reveal which
// kind of user a name belongs to.
extension ActiveCalls {
    private var logins: LoginService { context.environment.logins }

    /// Fails the call and returns false if its client has failed too many logins with this name.
    func admitsLogin(_ call: Call, as name: String) -> Bool {
        logins.throttle.advance(to: context.now)
        guard logins.throttle.isThrottled(name, from: call.caller.host) else { return true }
        fail(call, ErrorMapping.throttled)
        return false
    }

    func countFailedLogin(_ call: Call, as name: String) {
        logins.throttle.recordFailure(name, from: call.caller.host)
    }

    /// Runs a password hash in its client's turn, and continues only if the call is still authorized.
    func hash<Value: Sendable>(
        _ call: Call,
        _ work: @escaping @Sendable () -> Result<Value, GRPCStatus>,
        then completion: @escaping (Value) -> Void
    ) {
        let resume = context.callback { [unowned self] (result: Result<Value, GRPCStatus>) in
            guard isActive(call), authorize(call) else { return }
            switch result {
            case .success(let value): completion(value)
            case .failure(let status): fail(call, status)
            }
        }
        let isQueued = logins.hashing.submit(
            from: call.caller.host,
            in: call.caller.identity.tenant
        ) { resume(work()) }
        if !isQueued { resume(.failure(ErrorMapping.tooManyRequests)) }
    }

    /// Checks a cluster user's password, and fails the call unless it is right.
    func checkPassword(
        _ call: Call,
        of name: String,
        _ password: ByteSlice,
        then completion: @escaping (Identity) -> Void
    ) {
        guard admitsLogin(call, as: name) else { return }
        let resume = context.callback { [unowned self] (result: Result<LoginClaim, LoginError>) in
            guard isActive(call) else { return }
            do throws(LoginError) {
                completion(try image.identity(for: result.get(), at: 0))
            } catch {
                guard error == .wrongPassword else {
                    return fail(
                        call,
                        error == .suspended ? ErrorMapping.tenantSuspended : ErrorMapping.throttled
                    )
                }
                // An unknown name is not recorded, because it may be a password in the wrong field.
                audit(call, changing: image.users[name] == nil ? "unknown user" : "user \(name)")
                fail(call, ErrorMapping.authenticationFailed)
            }
        }
        logins.check(
            password: password,
            of: name,
            from: call.caller.host,
            in: image,
            completion: resume
        )
    }

    private var image: MetadataImage { context.shard.metadata ?? MetadataImage() }
}
