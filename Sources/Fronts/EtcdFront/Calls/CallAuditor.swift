internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// Records the administrative changes and the denials of one shard's calls in the audit queue.
final class CallAuditor {
    private let context: ShardContext

    /// The resource of each call that has begun a change.
    private var pending = SlotMap<String>()

    init(_ context: ShardContext) { self.context = context }

    /// Notes that the call changes `resource`; the event is recorded with the outcome when the call ends.
    func begin(_ call: Call, changing resource: String) {
        pending.remove(call.id)
        pending.insert(String(resource.prefix(Limits.auditResourceCharactersMax)), for: call.id)
    }

    /// Records the call's change, and returns false if it has begun none.
    @discardableResult
    func end(_ call: Call, hasSucceeded: Bool) -> Bool {
        guard let resource = pending.remove(call.id) else { return false }
        record(call, resource, hasSucceeded ? .succeeded : .failed)
        return true
    }

    func deny(_ call: Call) {
        let resource = pending.remove(call.id) ?? resource(of: call.method, in: call.group)
        record(call, resource, .denied)
    }

    /// Records the denial of a call that was not admitted.
    func deny(_ head: CallHead) {
        let resource = resource(of: head.method, in: head.group)
        context.audit(head.method, by: head.caller, resource: resource, .denied)
    }

    /// The keyspace of a group, under its name within its tenant.
    func keyspace(_ group: GroupID) -> String {
        let stored = context.shard.metadata?.keyspace(of: group)?.name
        return "keyspace \(TenantName.localName(of: stored ?? KeyspaceName.ofDefault))"
    }

    private func resource(of method: EtcdMethod, in group: GroupID) -> String {
        method.policy.selectsKeyspace ? keyspace(group) : "cluster"
    }

    /// A keyspace's own user may have the name of a cluster user, so the event says which it is.
    private func record(_ call: Call, _ resource: String, _ outcome: AuditEvent.Outcome) {
        var caller = call.caller
        caller.identity = call.request.identity
        let text = call.isOfKeyspaceUser ? "\(resource) (as keyspace user)" : resource
        context.audit(call.method, by: caller, resource: text, outcome)
    }
}
