internal import MartletKeyspace
internal import MartletModel

/// Asks one peer after another for the damaged values of a file.
struct ValueSearch {
    /// The values found, each of which matches its digest.
    private(set) var copies: [ChangePosition: ByteSlice]

    private let wanted: [ValueHandle]
    private let peerCount: Int
    private var peers: ArraySlice<NodeID>

    /// What the first of `peers` has yet to answer.
    private var unanswered: ArraySlice<ValueHandle> = []
    private var damagedCounts: [ChangePosition: Int] = [:]

    init(for wanted: [ValueHandle], having copies: [ChangePosition: ByteSlice], in peers: [NodeID])
    {
        self.wanted = wanted
        self.copies = copies
        self.peers = peers[...]
        peerCount = peers.count
        unanswered = missing[...]
    }

    var missing: [ValueHandle] { wanted.filter { copies[$0.position] == nil } }

    /// The missing values of which every peer has said that its own copy is damaged.
    var lost: [ValueHandle] {
        missing.filter { damagedCounts[$0.position, default: 0] == peerCount }
    }

    /// Nil at the end of the search.
    var request: (peer: NodeID, handles: ArraySlice<ValueHandle>)? {
        guard let peer = peers.first, !unanswered.isEmpty else { return nil }
        return (peer, ValueMessage.batch(of: unanswered))
    }

    mutating func receive(_ answer: [ValueCopy]) {
        guard let handles = request?.handles, handles.count == answer.count else {
            return skipPeer()
        }
        for (handle, copy) in zip(handles, answer) {
            switch copy {
            case .intact(let value) where ValueDigest(of: value) == handle.digest:
                copies[handle.position] = value.compacted
            case .damaged: damagedCounts[handle.position, default: 0] += 1
            case .intact, .absent: break
            }
        }
        unanswered.removeFirst(handles.count)
        if unanswered.isEmpty { skipPeer() }
    }

    mutating func skipPeer() {
        peers = peers.dropFirst()
        unanswered = missing[...]
    }
}
