internal import MartletController
internal import MartletSessions

/// Tells the node's directory who uses a connection, without taking its lock for every call.
struct LoginRecorder {
    var tracked: TrackedConnection?
    private var last = Identity.anonymous

    mutating func note(_ identity: Identity) {
        guard !identity.isAnonymous, identity.proof !== last.proof || last.isAnonymous else {
            return
        }
        last = identity
        tracked?.note(identity)
    }
}
