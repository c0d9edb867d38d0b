internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletModel
internal import MartletSessions

/// Records the administrative changes and the denials of one shard's calls in the audit queue.
final class CallAuditor {
    private let context: ShardContext

    private struct Pending {
        /// Set once the call has begun a change.
        var resource: String?

        /// Replaces the method's name in the event.
        var action: String?
    }

    private var pending = SlotMap<Pending>()

    init(_ context: ShardContext) { self.context = context }

    /// Notes that the call changes `resource`; the event is recorded with the outcome when the call ends.
    func begin(_ call: Call, changing resource: String) {
        var event = pending.remove(call.id) ?? Pending()
        event.resource = String(resource.prefix(Limits.auditResourceCharactersMax))
        pending.insert(event, for: call.id)
    }

    /// Names the action of a call whose method has more than one.
    func name(_ call: Call, action: String) {
        let resource = pending.remove(call.id)?.resource
        pending.insert(Pending(resource: resource, action: action), for: call.id)
    }

    /// Records the call's change, if it has begun one.
    func end(_ call: Call, hasSucceeded: Bool) {
        guard let event = pending.remove(call.id), let resource = event.resource else { return }
        record(call, event.action, resource, hasSucceeded ? .succeeded : .failed)
    }

    func deny(_ call: Call) {
        let event = pending.remove(call.id)
        let resource = event?.resource ?? resource(of: call.method, in: call.group)
        record(call, event?.action, resource, .denied)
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
    private func record(
        _ call: Call,
        _ action: String?,
        _ resource: String,
        _ outcome: AuditEvent.Outcome
    ) {
        var caller = call.caller
        caller.identity = call.request.identity
        let text = call.isOfKeyspaceUser ? "\(resource) (as keyspace user)" : resource
        context.audit(call.method, as: action, by: caller, resource: text, outcome)
    }
}
