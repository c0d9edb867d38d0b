import Synchronization

/// The effects of a plan that was approved without a prompt.
///
/// The server may still reject the action, so they are reported only after the command has succeeded.
package enum PendingEffects {
    private static let pending = Mutex<[String]>([])

    static func record(_ effects: [String]) { pending.withLock { $0 += effects } }

    package static func report() {
        for effect in pending.withLock({ $0 }) { Output.warn(effect) }
    }
}
