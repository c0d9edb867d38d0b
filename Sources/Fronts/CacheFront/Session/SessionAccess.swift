internal import MartletCacheStore
internal import MartletController
internal import MartletEnvironment
internal import MartletFormats
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// Who a connection's client is, and what the current metadata allows it.
final class SessionAccess {
    static let loginRequired = CommandError("NOAUTH Authentication required.")

    /// Client libraries know Redis's exact words, and ignore other errors while they set up a connection.
    static let tooManyClients = CommandError("ERR max number of clients reached")

    let host: String
    private let front: CacheFront
    private let pipeline: RequestPipeline
    let listener: CacheListener
    private(set) var identity = Identity.anonymous
    private(set) var holder = BudgetHolder.soleTenant
    var tracked: TrackedConnection?

    /// Nil for the admin API, and once the connection has ended.
    var slot: ConnectionSlot?

    private var login: LoginStatus
    private var permissions: Permissions?

    /// The tenant's ACLs that can concern a key, for any caller.
    private var acls: [ACLBinding] = []

    /// What the ACLs for `KEYSPACE:PREFIX` allow, for each backing keyspace that was asked about.
    private var keyPrefixes: [String: (readable: [ByteSlice], writable: [ByteSlice])] = [:]
    private var lastReach:
        (rules: TenantRules, prefix: DurablePrefix?, isOverQuota: Bool, reach: Reach)?

    /// Whether checks of keys can be skipped.
    private(set) var isUnrestricted = false

    /// Why the client may do nothing but log in.
    private(set) var rejection: CommandError? = SessionAccess.loginRequired
    private var permit: QuotaPermit?
    private var checkedVersion: UInt64?

    /// What the commands of this burst have yet to pay; nil if the next one has to pass all checks.
    private var unpaid: (requests: Int, writtenBytes: Int)?

    init(_ front: CacheFront, listener: CacheListener, host: String) {
        self.front = front
        self.listener = listener
        self.host = host
        pipeline = front.context.pipeline
        login = LoginStatus(of: .anonymous, .always, in: nil)
    }

    /// Whether the session is the admin API's, which is no connection and may use internal commands.
    var isInternal: Bool { listener.api != .resp }

    func takeSlot() {
        slot = ConnectionSlot(
            in: front.node.tenantConnections,
            under: front.context.quotas.tenancy,
            at: front.node.now().instant
        )
    }

    func begin(_ new: Identity) {
        settle()
        if new != identity { permit = nil }
        // After RESET, a client has time to log in again.
        if new.isAnonymous, !identity.isAnonymous, slot != nil { takeSlot() }
        identity = new
        tracked?.note(new)
        checkedVersion = nil
    }

    /// Has a password checked, whose outcome goes to the session's `finishLogin`.
    func beginLogin(
        of user: ByteSlice,
        _ secret: ByteSlice,
        for session: UInt64,
        isPrivate: Bool
    ) throws(CommandError) {
        guard isPrivate else {
            throw CommandError("ERR credentials need TLS, unless the client is on the same host")
        }
        guard let name = String(validating: user.array, as: UTF8.self) else {
            throw CommandError("WRONGPASS the user name is not valid UTF-8")
        }
        guard user.count + secret.count <= Limits.anonymousRequestBytes else {
            throw CommandError("WRONGPASS the user name or the password is too long")
        }
        LoginAttempt(session: session, host: host, user: name, secret: secret.compacted).start(
            on: front
        )
    }

    func logIn(byCertificate name: String, in image: MetadataImage) {
        guard let identity = try? image.identity(for: .certificate(name), at: 0) else {
            let identity = UserRecord.isSound(name) ? image.identity(ofLogin: name) : nil
            return audit("Authenticate", "login by certificate \(name)", of: identity)
        }
        begin(identity)
    }

    /// Follows changes of the metadata, and returns false if the login has been revoked.
    func refresh(at now: Moment) -> Bool {
        if checkedVersion != pipeline.accessVersion, let image = front.context.shard.metadata {
            checkedVersion = pipeline.accessVersion
            let permissions = Permissions(of: identity, from: host, in: image.tenancy)
            acls =
                image.tenancy[identity.tenant]?.acls.filter {
                    $0.type == .cacheKey || $0.type == .keyspace
                } ?? []
            (self.permissions, lastReach, keyPrefixes) = (permissions, nil, [:])
            isUnrestricted =
                permissions.isUnrestricted
                || acls.isEmpty && permissions.allows(.alter, .cacheKey(ACLBinding.wildcard))
            let needsLogin = listener.requiresPassword || tracked?.policy.isProtected == true
            login = pipeline.status(of: identity, needsLogin ? .always : .ifClusterRequires)
            holder = image.tenancy.holder(for: identity)
        }
        rejection =
            login.rejection(at: now.milliseconds) == nil ? nil : protection ?? Self.loginRequired
        return login.error == nil
    }

    var isClusterAdmin: Bool { permissions?.isClusterAdmin == true }

    /// Redis's error of protected mode, if only the client's host is why it needs a login.
    var protection: CommandError? {
        guard tracked?.policy.isProtected == true,
            front.context.shard.metadata?.tenancy.requiresAuthentication == false
        else { return nil }
        return CommandError("DENIED " + ConnectionPolicy.refusal(on: "resp"))
    }

    /// Admits and charges a command, whose keys are authorized when it executes; `settle` must end the burst.
    ///
    /// The metadata cannot change during a burst. So unless a rate quota or overload limits the caller,
    /// the commands after the first would get the same answer, and are only counted.
    func admit(
        _ command: Command,
        _ transfer: Transfer,
        returnsData: @autoclosure () -> Bool
    ) -> RequestRejection? {
        let isFlush = command == .flushdb || command == .flushall
        if isAdmittedForBurst, !isFlush {
            if case .write(let byteCount) = transfer { count(writing: byteCount) } else { count() }
            return nil
        }
        var cost = RequestCost(.interactive, transfer)
        if isFlush { cost.audit = .certain(isClusterAdmin: permissions?.isClusterAdmin == true) }
        let rejection = pipeline.admit(
            identity,
            login,
            cost,
            returnsData: returnsData(),
            hasConnection: { claimConnection() }
        )
        if rejection == nil, unpaid == nil, pipeline.isUnlimited(identity) { unpaid = (0, 0) }
        return rejection
    }

    var isAdmittedForBurst: Bool { unpaid != nil }

    /// Adds a command to the burst's charge; it needs `isAdmittedForBurst`.
    func count(writing byteCount: Int = 0) {
        unpaid = unpaid.map { ($0.requests + 1, $0.writtenBytes + byteCount) }
    }

    /// Charges the commands that were only counted, and has the next one checked in full.
    func settle() {
        guard let (requests, writtenBytes) = unpaid.take() else { return }
        charge(Surcharge(requests: requests, writtenBytes: writtenBytes))
    }

    /// Why commands that have waited may not be sent to their owners now.
    func recheck() -> RequestRejection? { pipeline.recheck(identity, login) }

    /// Counts the connection against its tenant's share of the port and its quota; false if either is used up.
    func claimConnection() -> Bool {
        guard !isInternal else { return true }
        guard slot?.assign(to: holder != .soleTenant && isClusterAdmin ? .admin : holder) == true
        else {
            front.context.quotas.noteRejectedConnection(.share, of: holder)
            return false
        }
        permit = permit ?? pipeline.acquire(.connection, for: identity)
        return permit != nil
    }

    /// Publishes the messages of scripts, and has the caller's next commands wait for what it has used.
    func charge(_ surcharge: Surcharge) {
        guard surcharge != .zero else { return }
        pipeline.charge(identity, storedBytes: surcharge.writtenBytes, requests: surcharge.requests)
        for words in surcharge.messages {
            PubSubCommands(access: self, front: front).publish(words)
        }
    }

    /// Checks a command's ACLs on the cache; those of keyspaces are checked when its keys are routed.
    func denial(of command: Command, _ request: Request) -> CommandError? {
        guard !isUnrestricted, permissions != nil else { return nil }
        let (access, target) = (command.access(for: request), command.signature.target)
        switch target {
        case .key: return denial(of: command, access, on: request[1])
        case .keys, .pairs:
            for index in stride(from: 1, to: request.count, by: target == .keys ? 1 : 2) {
                if let denial = denial(of: command, access, on: request[index]) { return denial }
            }
            return nil
        case .compound:
            for (index, needs) in (try? command.keys(in: request)) ?? [] {
                if let denial = denial(of: command, needs, on: request[index]) { return denial }
            }
            return nil
        case .connection where command == .psubscribe:
            return mayListKeys ? nil : deny(command, "cache channel", "access a channel")
        case .connection where [.subscribe, .ssubscribe, .publish, .spublish].contains(command):
            let isAllowed =
                command.publishes
                ? allows(.write, .cacheKey(request[1]))
                : request.arguments.dropFirst().allSatisfy(mayRead(channel:))
            return isAllowed ? nil : deny(command, "cache channel", "access a channel")
        case .connection where command == .script && request.keyword(1) == "flush":
            return mayAlterCache ? nil : deny(command, "cache", "flush the scripts")
        case .script, .partitions, .partition, .connection: return denialOnCache(of: command)
        }
    }

    var mayListKeys: Bool {
        isUnrestricted || permissions?.allows(.describe, onAny: .cacheKey) == true
    }

    var mayAlterCache: Bool { permissions?.allows(.alter, .cacheKey(ACLBinding.wildcard)) == true }

    /// A channel has the ACLs of the key with its name.
    func mayRead(channel: ByteSlice) -> Bool { allows(.read, .cacheKey(channel)) }

    /// Checks what a command, or one partition's share of it, needs of the cache as a whole.
    func denialOnCache(of command: Command) -> CommandError? {
        guard !isUnrestricted, permissions != nil else { return nil }
        let signature = command.signature
        switch signature.target {
        case .connection where command == .script, .partition where command == .partscript, .script:
            // The commands of a script are checked as well.
            return mayListKeys ? nil : deny(command, "cache", "use scripts")
        case .partitions where signature.access == .read,
            .partition where signature.access == .read:
            return mayListKeys ? nil : deny(command, "cache", "list keys")
        case .partitions, .partition:
            return mayAlterCache ? nil : deny(command, "cache", "flush the cache")
        case .key, .keys, .pairs, .compound, .connection: return nil
        }
    }

    /// Checks an operation just before it is sent, which for a transaction may be long after it was queued.
    func denial(
        of command: Command,
        _ access: Command.Access,
        on key: ByteSlice,
        under rule: PrefixRule?
    ) -> CommandError? {
        if let denial = denial(of: command, access, on: key) { return denial }
        guard let rule else { return nil }
        guard allows(access, on: key, backedBy: rule) else {
            let resource = "keyspace \(rule.keyspace)"
            return deny(command, resource, "access the key in \(resource)")
        }
        if command.isOnCollection { return .collectionOnBackedKey }
        let mayGrow =
            access.contains(.write)
            && ![.del, .unlink, .getdel, .delifeq].contains(command)
        guard mayGrow, !pipeline.mayGrow(identity) else { return nil }
        return .storageQuota
    }

    /// What the ACLs allow on a key; nothing is audited.
    func permitted(on key: ByteSlice, under rule: PrefixRule?) -> Command.Access {
        guard !isUnrestricted else { return [.read, .write] }
        func ifAllowed(_ access: Command.Access) -> Command.Access {
            let mayUseKeyspace = rule.map { allows(access, on: key, backedBy: $0) } ?? true
            return mayUseKeyspace && allows(access, .cacheKey(key)) ? access : []
        }
        return ifAllowed(.read).union(ifAllowed(.write))
    }

    /// Whether neither ACLs nor quotas would stop a command that needs at most this access to the key.
    func allowsAnyCommand(
        _ access: Command.Access,
        on key: ByteSlice,
        under rule: PrefixRule?
    ) -> Bool {
        permitted(on: key, under: rule).isSuperset(of: access)
            && (rule == nil || !isOverStorageQuota)
    }

    var isOverStorageQuota: Bool { front.context.quotas.isStorageExceeded(for: identity) }

    /// What the caller's batches may do in a durable prefix, or without one in the memory.
    func reach(in prefix: DurablePrefix?, under rules: TenantRules) -> Reach {
        let isOverQuota = isOverStorageQuota
        if let lastReach, lastReach.rules === rules, lastReach.prefix == prefix,
            lastReach.isOverQuota == isOverQuota
        {
            return lastReach.reach
        }
        let named = isUnrestricted ? [] : acls.filter { $0.type == .cacheKey }
        let granted: [ByteSlice] = Set(rules.all.filter(\.isBacked).map(\.keyspace)).flatMap {
            let (readable, writable) = grantedPrefixes(in: $0)
            return readable + writable
        }
        let reach = Reach(
            prefixes: rules.all.map { ByteSlice($0.prefix) } + granted
                + named.filter { $0.pattern == .prefixed }.map(\.name),
            keys: named.filter { $0.pattern == .literal }.map(\.name),
            spansSlots: prefix?.partitionCount ?? 1 == 1
        ) { key in
            let rule = rules.home(of: key, in: 0).backedRule
            var rights = Reach.Rights(
                permitted(on: key, under: rule).subtracting(
                    rule != nil && isOverQuota ? .write : []
                )
            )
            if mayList(key, in: 0, under: rules) { rights.insert(.list) }
            for database: UInt8 in 0...1 where rules.home(of: key, in: database).prefix == prefix {
                rights.insert(.home(in: database))
            }
            return rights
        }
        lastReach = (rules, prefix, isOverQuota, reach)
        return reach
    }

    /// Prefixes under which the ACLs allow this access to every key.
    func prefixes(permitting access: Command.Access) -> [ByteSlice] {
        let operations = [(Command.Access.read, ACLOperation.read), (.write, .write)]
        let needed = operations.filter { access.contains($0.0) }.map(\.1)
        return permissions?.prefixes(allowing: needed, of: .cacheKey) ?? []
    }

    /// Whether the ACLs allow this access to the key of the same name in the rule's keyspace.
    func allows(_ access: Command.Access, on key: ByteSlice, backedBy rule: PrefixRule) -> Bool {
        if allows(access, .keyspace(rule.keyspace)) { return true }
        func isAllowed(_ one: Command.Access, under prefixes: [ByteSlice]) -> Bool {
            !access.contains(one) || prefixes.contains(where: key.hasPrefix)
                || allows(one, .keyspace(rule.keyspace))
        }
        let (readable, writable) = grantedPrefixes(in: rule.keyspace)
        return isAllowed(.read, under: readable) && isAllowed(.write, under: writable)
    }

    private func grantedPrefixes(
        in keyspace: String
    ) -> (readable: [ByteSlice], writable: [ByteSlice]) {
        if let known = keyPrefixes[keyspace] { return known }
        let found = (
            readable: permissions?.keyPrefixes(allowing: .read, in: keyspace) ?? [],
            writable: permissions?.keyPrefixes(allowing: .write, in: keyspace) ?? []
        )
        keyPrefixes[keyspace] = found
        return found
    }

    /// Whether `SCAN` and `KEYS` show the key.
    func mayList(_ key: ByteSlice, in database: UInt8, under rules: TenantRules?) -> Bool {
        guard !isUnrestricted else { return true }
        guard let rules, permissions?.allows(.describe, .cacheKey(key)) == true else {
            return false
        }
        return rules.home(of: key, in: database).backedRule.map {
            allows(.read, on: key, backedBy: $0)
        } ?? true
    }

    /// Records a denial; `resource` must not name a key, which may be a secret such as a session ID.
    func audit(_ action: String, _ resource: String, of claimed: Identity? = nil) {
        front.counters.denied += 1
        pipeline.record(
            .denied,
            action,
            on: resource,
            by: claimed ?? identity,
            from: host,
            api: listener.api
        )
    }

    /// Returns a function that records whether a flush that is sent now has succeeded.
    func flushReporter() -> (Bool) -> Void {
        { [pipeline, identity, host, api = listener.api] in
            let outcome: AuditEvent.Outcome = $0 ? .succeeded : .failed
            pipeline.record(outcome, "FlushCache", on: "cache", by: identity, from: host, api: api)
        }
    }

    private func denial(
        of command: Command,
        _ access: Command.Access,
        on key: ByteSlice
    ) -> CommandError? {
        allows(access, .cacheKey(key)) ? nil : deny(command, "cache key", "access a key")
    }

    private func allows(
        _ access: Command.Access,
        _ resource: @autoclosure () -> ACLResource
    ) -> Bool {
        guard !isUnrestricted else { return true }
        guard let permissions else { return false }
        let resource = resource()
        return (!access.contains(.read) || permissions.allows(.read, resource))
            && (!access.contains(.write) || permissions.allows(.write, resource))
    }

    func deny(_ command: Command, _ resource: String, _ attempt: String) -> CommandError {
        audit(command.whole.name.uppercased(), resource)
        return CommandError("NOPERM No permissions to \(attempt)")
    }
}

extension Command {
    var publishes: Bool { self == .publish || self == .spublish }

    /// The client's command that an internal one is a part of.
    fileprivate var whole: Command {
        switch self {
        case .getstring: .mget
        case .keyversion, .checkversion: .watch
        case .usage: .dbsize
        case .xreadpin: .xread
        case .partscript: .script
        default: self
        }
    }
}
