internal import MartletModel

/// A replica's outgoing messages until the next `Ready`.
///
/// A deferred message must not be sent before the term, the vote and the entries that it reports
/// are durable.
struct Outbox: Sendable {
    private let source: ReplicaID
    private var immediate: [Message] = []
    private var deferred: [Message] = []
    private var lastAcknowledgement = (term: Term.zero, index: LogIndex.zero)

    init(source: ReplicaID) { self.source = source }

    var isEmpty: Bool { immediate.isEmpty && deferred.isEmpty }
    var hasDeferred: Bool { !deferred.isEmpty }

    func isLastAcknowledged(_ index: LogIndex, in term: Term) -> Bool {
        lastAcknowledgement == (term, index)
    }

    mutating func send(_ body: Message.Body, to target: ReplicaID, in term: Term) {
        immediate.append(Message(source: source, target: target, term: term, body: body))
    }

    mutating func sendWhenDurable(_ body: Message.Body, to target: ReplicaID, in term: Term) {
        deferred.append(Message(source: source, target: target, term: term, body: body))
    }

    /// Defers an acknowledgement, merging it with one that directly precedes it.
    mutating func acknowledge(_ index: LogIndex, to leader: ReplicaID, in term: Term) {
        lastAcknowledgement = (term, index)
        var index = index
        if let last = deferred.last, last.target == leader,
            case .appendReply(.accepted(let earlier)) = last.body
        {
            deferred.removeLast()
            index = max(index, earlier)
        }
        sendWhenDurable(.appendReply(.accepted(matchIndex: index)), to: leader, in: term)
    }

    /// Reports unsynced entries, merging the report with one that directly precedes it.
    mutating func confirmReceipt(of index: LogIndex, to leader: ReplicaID, in term: Term) {
        var index = index
        if let last = immediate.last, last.target == leader, last.term == term,
            case .appendReply(.received(let earlier)) = last.body
        {
            immediate.removeLast()
            index = max(index, earlier)
        }
        send(.appendReply(.received(lastIndex: index)), to: leader, in: term)
    }

    /// Drops the replies that a new term has made obsolete; Raft tolerates message loss.
    mutating func discardDeferred() { deferred.removeAll(keepingCapacity: true) }

    mutating func takeImmediate() -> [Message] { exchange(&immediate, with: []) }

    mutating func takeDeferred() -> [Message] { exchange(&deferred, with: []) }

    /// Moves out the deferred messages that report no entry above `durableIndex`.
    ///
    /// The term and vote must be durable. This avoids a write for a repeated acknowledgement, and
    /// keeps heartbeat replies, on which reads depend, from queuing behind log writes.
    mutating func release(upTo durableIndex: LogIndex, into messages: inout [Message]) {
        var kept = 0
        for position in 0..<deferred.count {
            if deferred[position].body.reportedIndex > durableIndex {
                deferred.swapAt(kept, position)
                kept += 1
            } else {
                messages.append(deferred[position])
            }
        }
        deferred.removeLast(deferred.count - kept)
    }
}

extension Message.Body {
    /// The last entry that the sender claims to have on disk, or zero.
    fileprivate var reportedIndex: LogIndex {
        switch self {
        case .appendReply(.accepted(let matchIndex)): matchIndex
        case .repairing(let progress): progress.heldIndex
        case .requestVote(let request): request.lastIndex
        case .appendReply(.rejected), .appendReply(.received), .voteReply, .heartbeatReply: .zero
        case .append, .heartbeat, .installSnapshot, .timeoutNow, .repairPoint: .zero
        }
    }
}
