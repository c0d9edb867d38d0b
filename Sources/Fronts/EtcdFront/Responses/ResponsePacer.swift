internal import DequeModule
internal import MartletController
internal import MartletNodeRuntime

/// Decides when the calls of one shard may add to the response budget, and resumes those that had to wait.
///
/// Watches and large responses pause once their client has as many bytes unread as its tenant has left, so
/// one client cannot take the whole share. They also leave a sixteenth of the budget to replies, which cannot
/// pause, and watches leave a quarter of the share to reads and small events.
final class ResponsePacer {
    /// A connection, or a link from another node, with the holder of its call.
    struct Client: Hashable {
        let unread: UnreadBytes
        let holder: BudgetHolder
        let isLink: Bool

        /// Whether the output may be a watch's large events.
        var isWatch: Bool
    }

    /// Continues a call that had to wait.
    var resume: (SlotID) -> Void = { _ in }

    private unowned let registry: ConnectionRegistry
    private var waiting: [Client: Deque<SlotID>] = [:]

    /// The keys of `waiting`, next turn first.
    private var turns: Deque<Client> = []
    private var waitingCalls = SlotMap<Client>()
    private var isResuming = false

    init(_ registry: ConnectionRegistry) { self.registry = registry }

    /// Whether output that cannot wait may be queued; if not, its call must end.
    func admits(_ client: Client) -> Bool {
        client.unread.count < Limits.promptClientBytes
            || registry.responses.available(to: client.holder) > 0
    }

    /// Whether a reply may be queued whole; many clients that each leave one unread would exceed any budget.
    func admitsWholeReply(for client: Client) -> Bool {
        admits(client) && !isOverdrawn(by: client.holder)
    }

    /// Whether replies, which cannot pause, have taken the holder beyond its share by half of the budget.
    func isOverdrawn(by holder: BudgetHolder) -> Bool {
        registry.responses.available(to: holder) <= -registry.responseBytesMax / 2
    }

    /// Whether all holders together have twice the budget.
    var isOverrun: Bool { registry.responses.usedBytes > 2 * registry.responseBytesMax }

    /// Whether a small event may go ahead of the large ones that wait.
    func admitsSmallEvent(for client: Client) -> Bool {
        var reader = client
        reader.isWatch = false
        return client.unread.count < Limits.smallOutputBytes && hasRoom(for: reader)
    }

    /// Whether the call may produce more output; if not, it is resumed when it may.
    func mayContinue(_ call: SlotID, of client: Client) -> Bool {
        if hasRoom(for: client) { return true }
        guard !waitingCalls.contains(call) else { return false }
        BudgetDelay.streams.note()
        waitingCalls.insert(client, for: call)
        if waiting[client] == nil { turns.append(client) }
        waiting[client, default: []].append(call)
        return false
    }

    func release(_ call: SlotID) {
        guard let client = waitingCalls.remove(call),
            let index = waiting[client]?.firstIndex(of: call)
        else { return }
        waiting[client]?.remove(at: index)
    }

    /// Resumes the calls that have room again, and returns whether there were any.
    func resumeWaiting() -> Bool {
        guard !turns.isEmpty, !isResuming else { return false }
        isResuming = true
        defer { isResuming = false }
        var served: [Client] = []
        for _ in 0..<turns.count {
            let client = turns.removeFirst()
            let count = waiting[client]?.count ?? 0
            if count == 0 {
                waiting[client] = nil
            } else if hasRoom(for: client) {
                served.append(client)
                for _ in 0..<count {
                    guard hasRoom(for: client), let call = waiting[client]?.popFirst() else {
                        break
                    }
                    waitingCalls.remove(call)
                    resume(call)
                }
            } else {
                turns.append(client)
            }
        }
        turns += served
        return !served.isEmpty
    }

    /// Whether the holder's watches pause or are about to, so that its stalled clients must make room.
    func isShort(for holder: BudgetHolder) -> Bool {
        room(for: holder, isWatch: true) <= registry.responses.limitBytes / 16
    }

    private func room(for holder: BudgetHolder, isWatch: Bool) -> Int {
        let available = registry.responses.available(to: holder)
        let forReads = isWatch ? max(0, available + registry.responses.held(by: holder)) / 4 : 0
        return available - registry.responses.limitBytes / 16 - forReads
    }

    private func hasRoom(for client: Client) -> Bool {
        let room = room(for: client.holder, isWatch: client.isWatch)
        // What a link has queued still arrives after its origin has paused the calls, so it must be little.
        let linkBytes = max(ReliableStream.windowBytes, registry.responses.limitBytes / 32)
        return client.unread.count < min(room, client.isLink ? linkBytes : Limits.pacedBytesMax)
    }
}
