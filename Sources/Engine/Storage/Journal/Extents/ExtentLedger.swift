internal import Synchronization

/// Tracks which bytes of a shard's journal files are referenced by other files (docs/design/streams.md).
///
/// The journal's thread offers synced payloads and releases files. The snapshot thread claims payloads
/// for an owner, which is the path of the file that stores the references, and frees the rest. One lock
/// orders a claim and a release: either the file is kept, or the claim fails.
public final class ExtentLedger: Sendable {
    let policy: ExtentPolicy
    private let state = Mutex(State())

    /// Space in a released file that nothing needs.
    struct Garbage {
        let file: UInt64

        /// The ranges to keep, ascending and disjoint; the file is deleted if there are none.
        var referenced: [Range<Int>] = []

        /// The other ranges, except those freed before; the last may extend beyond the end.
        var gaps: [Range<Int>] = []

        /// Whether even the gaps that are too short for more than framing must be zeroed.
        let isExact: Bool

        /// Whether an erasure pass is waiting for the file.
        let isUrgent: Bool

        /// Whether the garbage has been postponed so often that it is time to try a rewrite.
        let isOverdue: Bool

        /// Whether a gap may hold bytes that were referenced, and may still be on their way to a consumer.
        var mayBeInUse = false

        /// The removed owners whose claims the gaps include.
        fileprivate var deadOwners: Set<UInt32> = []

        var liveBytes: Int { referenced.reduce(0) { $0 + $1.count } }
    }

    /// The owner of gaps that wait to be freed, and were never referenced.
    private static let noOwner: UInt32 = 0

    private struct Claim {
        let range: Range<UInt32>
        let owner: UInt32
    }

    private enum Erasure {
        /// Some unreferenced bytes may be left.
        case none
        case requested
        case done
    }

    private struct File {
        var erasure = Erasure.none

        /// Whether an earlier process wrote the file, so that only stored references show its use.
        var isRecovered = false

        /// Whether the file durably has its `records-` name.
        var isReleased = false

        /// Whether all space outside `claims` has been freed.
        var isTrimmed = false
        var isDense = false
        var isCorrupt = false

        /// The calls of `postpone` since the file was last cleaned or overdue.
        var postponements = 0

        /// The claims, including those of removed owners until their space is freed.
        var claims: [Claim] = []
    }

    private struct Owner {
        let id: UInt32
        var files: [UInt64] = []
        var claimCount = 0
    }

    private struct State {
        var offers: [JournalEntryID: JournalExtent] = [:]
        var tracked: [UInt64: File] = [:]
        var owners: [String: Owner] = [:]
        var liveOwners: Set<UInt32> = []

        /// The owners with references that could not be read, and the files that those may name.
        var unreadOwners: [UInt32: ClosedRange<UInt64>] = [:]
        var lastOwner: UInt32 = 0
        var claimCount = 0
        var isLoaded = false

        /// The released files that may have garbage.
        var changed: Set<UInt64> = []

        /// The files whose garbage is in use or partly freed, until the current round of `takeGarbage` ends.
        var postponed: Set<UInt64> = []

        /// The corrupt files whose owners have not been reported yet.
        var suspects: Set<UInt64> = []

        func knowsClaims(on number: UInt64) -> Bool {
            guard let file = tracked[number] else { return false }
            return !file.isRecovered || isLoaded && !unreadOwners.values.contains { $0 ~= number }
        }

        var oldestChanged: UInt64? {
            guard let oldest = changed.min() else { return nil }
            return knowsClaims(on: oldest) ? oldest : changed.filter(knowsClaims).min()
        }

        mutating func ownerID(of path: String) -> UInt32 {
            if let id = owners[path]?.id { return id }
            repeat { lastOwner &+= 1 } while !liveOwners.insert(lastOwner).inserted
            owners[path] = Owner(id: lastOwner)
            return lastOwner
        }

        mutating func add(_ extent: JournalExtent, to path: String, _ cipher: (any BatchCipher)?) {
            let stored = extent.storedRange(under: cipher)
            let range = UInt32(stored.lowerBound)..<UInt32(stored.upperBound)
            let claim = Claim(range: range, owner: ownerID(of: path))
            tracked[extent.file]?.claims.append(claim)
            if owners[path]?.files.last != extent.file { owners[path]?.files.append(extent.file) }
            owners[path]?.claimCount += 1
            claimCount += 1
        }

        mutating func remove(_ path: String) {
            guard let owner = owners.removeValue(forKey: path) else { return }
            liveOwners.remove(owner.id)
            unreadOwners[owner.id] = nil
            claimCount -= owner.claimCount
            for number in owner.files where tracked[number]?.isReleased == true {
                changed.insert(number)
            }
        }
    }

    public init(_ policy: ExtentPolicy = ExtentPolicy()) { self.policy = policy }
}

// The journal's side.
extension ExtentLedger {
    func addRecovered(_ number: UInt64) {
        state.withLock { $0.tracked[number] = File(isRecovered: true) }
    }

    /// The smallest payload that is worth offering while the node writes much.
    var bytesMinUnderLoad: Int {
        state.withLock { $0.claimCount } < policy.smallReferencesMax
            ? min(policy.smallPayloadBytesMin, policy.payloadBytesMin) : policy.payloadBytesMin
    }

    /// Offers payloads of one file, which must be durable.
    func offer(_ payloads: [(JournalEntryID, JournalExtent)], in number: UInt64, isDense: Bool) {
        state.withLock { state in
            state.tracked[number, default: File()].isDense = isDense
            for (entry, extent) in payloads { state.offers[entry] = extent }
        }
    }

    /// Withdraws a file's offers, and returns whether it must be kept.
    ///
    /// Even dead claims prevent its reuse, which would overwrite bytes that are being sent.
    func release(_ number: UInt64) -> Bool {
        state.withLock { state in
            guard let file = state.tracked[number] else { return false }
            state.offers = state.offers.filter { $0.value.file != number }
            if !state.knowsClaims(on: number) || !file.claims.isEmpty { return true }
            state.tracked[number] = nil
            return false
        }
    }

    /// Schedules the freeing of all unreferenced space in a file that recovery will never read again.
    func trim(_ number: UInt64) {
        state.withLock { state in
            state.tracked[number]?.isReleased = true
            state.tracked[number]?.isTrimmed = false
            state.changed.insert(number)
        }
    }
}

// The side of the files that hold references.
extension ExtentLedger {
    /// Protects the last `byteCount` bytes of an entry's payload; nil if they must be copied instead.
    public func claim(
        last byteCount: Int,
        of entry: JournalEntryID,
        for owner: String,
        cipher: (any BatchCipher)?
    ) -> JournalExtent? {
        state.withLock { state in
            guard state.claimCount < policy.referencesMax, let payload = state.offers[entry],
                payload.file >= state.owners[owner]?.files.last ?? 0,
                state.tracked[payload.file].map({ $0.isDense && !$0.isCorrupt }) == true
            else { return nil }
            let extent = payload[payload.byteCount - byteCount..<payload.byteCount]
            state.add(extent, to: owner, cipher)
            return extent
        }
    }

    /// Replaces an owner's claims with its stored references; nil stands for an unreadable one.
    public func setClaims(_ extents: [JournalExtent?], of owner: String, cipher: (any BatchCipher)?)
    {
        state.withLock { state in
            state.remove(owner)
            let id = state.ownerID(of: owner)
            for case let extent? in extents { state.add(extent, to: owner, cipher) }
            guard let first = extents.firstIndex(where: { $0 == nil }),
                let last = extents.lastIndex(where: { $0 == nil })
            else { return }
            // An owner claims in file order, so the neighbors bound what is unreadable.
            let lower = extents[..<first].last??.file ?? 0
            let upper = extents[(last + 1)...].first??.file ?? UInt64.max
            state.unreadOwners[id] = lower <= upper ? lower...upper : 0...UInt64.max
        }
    }

    /// Records that the claims of all stored owners were set after the journal's recovery.
    public func finishLoading() { state.withLock { $0.isLoaded = true } }

    public func removeOwner(_ owner: String) { state.withLock { $0.remove(owner) } }

    public func removeOwners(where isGone: (String) -> Bool) {
        state.withLock { state in
            for owner in state.owners.keys.filter(isGone).sorted() { state.remove(owner) }
        }
    }

    public func renameOwner(_ source: String, to target: String) {
        state.withLock { state in
            state.remove(target)
            let owner = state.owners.removeValue(forKey: source)
            state.owners[target] = owner
        }
    }

    /// Prevents new references to a corrupt file, whose unflushed payloads are intact in memory.
    func distrust(_ number: UInt64) {
        state.withLock { state in
            if state.tracked[number]?.isCorrupt != true { state.suspects.insert(number) }
            state.tracked[number]?.isCorrupt = true
        }
    }

    /// Returns the owners that refer to files found corrupt since the last call, sorted.
    public func takeSuspectOwners() -> [String] {
        state.withLock { state in
            guard state.isLoaded, !state.suspects.isEmpty else { return [] }
            let suspects = exchange(&state.suspects, with: [])
            return state.owners.filter { !suspects.isDisjoint(with: $0.value.files) }.keys.sorted()
        }
    }

    /// Returns the garbage of one file, or nil at the end of a round.
    ///
    /// The caller then calls `didDelete`, `didClean`, `postpone`, or `trim` to retry.
    func takeGarbage() -> Garbage? {
        state.withLock { state in
            guard let number = state.oldestChanged, let file = state.tracked[number] else {
                state.changed.formUnion(exchange(&state.postponed, with: []))
                return nil
            }
            precondition(file.isReleased, "the journal still needs the file")
            state.changed.remove(number)
            state.postponed.remove(number)
            return Self.garbage(in: file, number, between: state.liveOwners)
        }
    }

    /// Leaves a file's garbage for the next round, so that it does not hold up the other files.
    func postpone(_ garbage: Garbage) {
        state.withLock { state in
            state.postponed.insert(garbage.file)
            let count = state.tracked[garbage.file]?.postponements ?? 0
            state.tracked[garbage.file]?.postponements = garbage.isOverdue ? 0 : count + 1
        }
    }

    func didDelete(_ number: UInt64) { state.withLock { $0.tracked[number] = nil } }

    /// Garbage that is left waits for the file's next change or erasure.
    ///
    /// The `rest` of the gaps was not attempted, and is left for the next round.
    func didClean(_ garbage: Garbage, isComplete: Bool, rest: [Range<Int>] = []) {
        state.withLock { state in
            state.tracked[garbage.file]?.isTrimmed = isComplete
            state.tracked[garbage.file]?.postponements = 0
            if isComplete, let claims = state.tracked[garbage.file]?.claims {
                let kept = claims.filter { !garbage.deadOwners.contains($0.owner) }
                // Dead claims keep the rest on record, and a former owner's readers may still send it.
                let owner = garbage.deadOwners.max() ?? Self.noOwner
                let dead = rest.map {
                    Claim(
                        range: UInt32($0.lowerBound)..<UInt32(clamping: $0.upperBound),
                        owner: owner
                    )
                }
                state.tracked[garbage.file]?.claims = kept + dead
            }
            if !rest.isEmpty { state.postponed.insert(garbage.file) }
            guard garbage.isExact, rest.isEmpty else { return }
            state.tracked[garbage.file]?.erasure = isComplete ? .done : .requested
        }
    }

    /// Has every unreferenced byte of the files that are released by now zeroed or freed.
    public func beginErasure() {
        state.withLock { state in
            state.changed.formUnion(exchange(&state.postponed, with: []))
            for number in state.tracked.keys.sorted() {
                guard var file = state.tracked[number], file.isReleased,
                    file.erasure != .done || state.changed.contains(number)
                else { continue }
                if file.erasure != .done { file.isTrimmed = false }
                file.erasure = .requested
                state.tracked[number] = file
                state.changed.insert(number)
            }
        }
    }

    /// Whether the work of `beginErasure` is complete.
    public var isErased: Bool {
        state.withLock { state in !state.tracked.values.contains { $0.erasure == .requested } }
    }

    /// Claims overlap where payloads share an encrypted record.
    private static func garbage(
        in file: File,
        _ number: UInt64,
        between live: Set<UInt32>
    ) -> Garbage {
        var garbage = Garbage(
            file: number,
            isExact: file.erasure != .none,
            isUrgent: file.erasure == .requested,
            isOverdue: file.postponements == JournalLimits.postponementsMax
        )
        var (liveEnd, deadEnd) = (0, file.isTrimmed ? 0 : Int.max)
        for claim in file.claims.sorted(by: { $0.range.lowerBound < $1.range.lowerBound }) {
            let (start, end) = (Int(claim.range.lowerBound), Int(claim.range.upperBound))
            guard live.contains(claim.owner) else {
                deadEnd = max(deadEnd, end)
                garbage.deadOwners.insert(claim.owner)
                continue
            }
            if deadEnd > liveEnd, start > liveEnd { garbage.gaps.append(liveEnd..<start) }
            if end > liveEnd { garbage.referenced.append(max(start, liveEnd)..<end) }
            liveEnd = max(liveEnd, end)
        }
        if deadEnd > liveEnd { garbage.gaps.append(liveEnd..<Int.max) }
        // The sockets of an earlier process can outlive it.
        garbage.mayBeInUse =
            garbage.deadOwners.contains { $0 != noOwner } || file.isRecovered && !file.isTrimmed
        return garbage
    }
}
