internal import MartletEtcdWire
internal import MartletModel

/// One call of Lock or Campaign: from entering a queue of keys to being its first.
///
///     granting → entering → (adopting) → looking ⇄ waiting
///                                           │ no predecessor
///                                           └→ (confirming → looking) → (reclaiming) → answer
///
/// A call that is abandoned deletes its key, which would otherwise block the queue. That deletion can
/// be delayed indefinitely, and a retry with the same lease uses the same key. Three rules keep it
/// from deleting a holder's key, where a claim is the revision at which a call wrote the key:
///
/// 1. The deletion applies only if the call's claim is still the key's last write.
/// 2. A call succeeds only if its claim is the last write at a revision at which the key is first.
/// 3. A call that claims an existing key deletes it only if it has since seen a predecessor.
///
/// Rules 1 and 2 fence the claims before a holder's, and rule 3 those after it.
struct QueueRecipe {
    private enum Purpose: Equatable {
        case lock
        case campaign(value: ByteSlice)
    }

    /// A place in the queue.
    private struct Place: Equatable {
        var key: ByteSlice
        var lease: Int64
        var createRevision: Int64

        /// The keyspace's when it entered.
        var enteredRevision: Int64

        /// Whether the key is known to have had no holder when the call claimed it.
        var isRemovable: Bool
    }

    private enum Stage: Equatable {
        case entered
        case waited
        case confirmed

        /// The caller left during the adoption; the look only decides whether the key is removable.
        case abandoned
    }

    private enum State: Equatable {
        case idle(lease: Int64)
        case granting
        case entering(lease: Int64, isWanted: Bool)

        /// Claiming the key that another call with the same lease has written.
        case adopting(Place, isWanted: Bool)
        case looking(Place, Stage)
        case waiting(Place)
        case confirming(Place)
        case restingToConfirm(Place)

        /// Claiming the key again, because it is first but was written since this call's claim.
        case reclaiming(Place)

        /// The status is for a caller who still waits.
        case leaving(TxnRequest, GRPCStatus?)
        case restingToLeave(TxnRequest, GRPCStatus?)
        case done
    }

    private let name: ByteSlice
    private let purpose: Purpose

    private var state: State

    /// The claim that this call holds in `QueueClaims`.
    private var claim: Int64?
    private var failedAdoptions = 0

    init(_ request: LockRequest) {
        name = request.name
        purpose = .lock
        state = .idle(lease: request.lease)
    }

    init(_ request: CampaignRequest) {
        name = request.name
        purpose = .campaign(value: request.value)
        state = .idle(lease: request.lease)
    }

    var isDone: Bool { state == .done }

    /// What another replica needs to continue the call; nil unless the call waits for its turn.
    var handoff: (request: ByteSlice, key: ByteSlice, place: QueueHandoff.Inheritance)? {
        guard case .waiting(let place) = state, let claim else { return nil }
        let campaign = value.map {
            CampaignRequest(name: name, lease: place.lease, value: $0).encoded
        }
        let request = campaign ?? LockRequest(name: name, lease: place.lease).encoded
        let inheritance = QueueHandoff.Inheritance(
            createRevision: place.createRevision,
            enteredRevision: place.enteredRevision,
            claim: claim
        )
        return (request, place.key, inheritance)
    }

    /// Before `start`, takes the place and the claim that another replica has given up.
    mutating func inherit(_ inheritance: QueueHandoff.Inheritance, _ claims: inout QueueClaims) {
        guard case .idle(let lease) = state else { return }
        recordClaim(inheritance.claim, &claims)
        state = .confirming(
            Place(
                key: RecipeKeys.key(of: name, lease: lease),
                lease: lease,
                createRevision: inheritance.createRevision,
                enteredRevision: inheritance.enteredRevision,
                isRemovable: true
            )
        )
    }

    mutating func start() -> [RecipeEffect] {
        // This replica may not have applied an inherited key yet.
        if case .confirming = state { return [.confirm] }
        guard case .idle(let lease) = state else { return [] }
        if lease != 0 { return enter(lease) }
        state = .granting
        return [.grant(seconds: Limits.sessionSeconds)]
    }

    mutating func step(_ input: RecipeInput, _ claims: inout QueueClaims) -> [RecipeEffect] {
        defer { if isDone, let claim = claim.take() { claims.release(claim) } }
        return switch input {
        case .granted(let lease): state == .granting ? enter(lease) : []
        case .applied(let response): apply(response, &claims)
        case .rejected(let status), .refused(let status): take(status)
        case .readable: becomeConfirmed()
        case .queue(let view): look(at: view, &claims)
        case .queueTooLong, .watchRefused: giveUp(.tooManyInQueue, &claims)
        case .happened(let events):
            events.contains { $0.type == .delete } ? lookAgain() : []
        case .watchEnded: lookAgain()
        case .retry: retry()
        case .cancelled: cancel(&claims)
        case .first: []
        }
    }

    private mutating func enter(_ lease: Int64) -> [RecipeEffect] {
        state = .entering(lease: lease, isWanted: true)
        let key = RecipeKeys.key(of: name, lease: lease)
        return [.propose(.enter(key, value: value ?? .empty, lease: lease))]
    }

    /// A lock's key has no value.
    private var value: ByteSlice? {
        switch purpose {
        case .lock: nil
        case .campaign(let value): value
        }
    }

    private mutating func apply(
        _ response: TxnResponse,
        _ claims: inout QueueClaims
    ) -> [RecipeEffect] {
        switch state {
        case .entering(let lease, let isWanted): return entered(lease, isWanted, response, &claims)
        case .adopting(let place, let isWanted) where response.succeeded:
            recordClaim(response.revision, &claims)
            return look(from: place, isWanted ? .entered : .abandoned)
        case .adopting(let place, let isWanted):
            guard isWanted else { return end(nil) }
            // Another call has claimed or deleted the key since this one read it.
            failedAdoptions += 1
            return failedAdoptions < Limits.adoptionsMax ? enter(place.lease) : end(.tooManyInQueue)
        case .reclaiming(let place):
            guard response.succeeded else { return end(lost) }
            recordClaim(response.revision, &claims)
            return succeed(place, at: response.revision, &claims)
        case .leaving(_, let status): return end(status)
        case .idle, .granting, .looking, .waiting, .confirming, .restingToConfirm,
            .restingToLeave, .done:
            return []
        }
    }

    private mutating func entered(
        _ lease: Int64,
        _ isWanted: Bool,
        _ response: TxnResponse,
        _ claims: inout QueueClaims
    ) -> [RecipeEffect] {
        let earlier = response.succeeded ? nil : response.firstKeyValue
        let place = Place(
            key: RecipeKeys.key(of: name, lease: lease),
            lease: lease,
            createRevision: earlier?.createRevision ?? response.revision,
            enteredRevision: response.revision,
            isRemovable: earlier == nil
        )
        guard let earlier else {
            recordClaim(response.revision, &claims)
            return isWanted ? look(from: place, .entered) : leave(place, nil, &claims)
        }
        guard isWanted else { return end(nil) }
        let newValue = value == earlier.value ? nil : value
        if newValue == nil, claims.share(earlier.modRevision) {
            claim = earlier.modRevision
            return look(from: place, .entered)
        }
        state = .adopting(place, isWanted: true)
        return [.propose(.adopt(earlier, newValue: newValue, lease: lease))]
    }

    private mutating func recordClaim(_ revision: Int64, _ claims: inout QueueClaims) {
        if let claim { claims.release(claim) }
        claims.insert(revision)
        claim = revision
    }

    private mutating func look(from place: Place, _ stage: Stage) -> [RecipeEffect] {
        state = .looking(place, stage)
        return [
            .lookForPredecessor(
                QueueLook(
                    prefix: RecipeKeys.prefix(of: name),
                    key: place.key,
                    createRevision: place.createRevision
                )
            )
        ]
    }

    private mutating func look(at view: QueueView, _ claims: inout QueueClaims) -> [RecipeEffect] {
        guard case .looking(var place, let stage) = state else { return [] }
        if view.predecessor != nil { place.isRemovable = true }
        if stage == .abandoned { return leave(place, nil, &claims) }
        if let predecessor = view.predecessor {
            state = .waiting(place)
            return [
                .watch(
                    WatchCreateRequest(
                        key: predecessor,
                        startRevision: view.revision + 1,
                        filters: [.noPut]
                    )
                )
            ]
        }
        if stage == .waited {
            state = .confirming(place)
            return [.confirm]
        }
        guard let lastWrite = view.modRevision else { return end(lost) }
        if lastWrite == claim { return succeed(place, at: view.revision, &claims) }
        state = .reclaiming(place)
        return [.propose(.reclaim(place.key, createRevision: place.createRevision))]
    }

    private mutating func succeed(
        _ place: Place,
        at revision: Int64,
        _ claims: inout QueueClaims
    ) -> [RecipeEffect] {
        if let claim { claims.grant(claim) }
        state = .done
        return [.answer(answer(place, at: revision))]
    }

    private mutating func lookAgain() -> [RecipeEffect] {
        guard case .waiting(let place) = state else { return [] }
        return look(from: place, .waited)
    }

    private mutating func becomeConfirmed() -> [RecipeEffect] {
        guard case .confirming(let place) = state else { return [] }
        return look(from: place, .confirmed)
    }

    /// A campaign's answer says when it began, as in etcd.
    private func answer(_ place: Place, at revision: Int64) -> RecipeAnswer {
        switch purpose {
        case .lock: .lock(key: place.key, revision: revision)
        case .campaign:
            .campaign(
                LeaderKey(
                    name: name,
                    key: place.key,
                    rev: place.createRevision,
                    lease: place.lease
                ),
                revision: place.enteredRevision
            )
        }
    }

    /// The key went with its lease, or was deleted, while it waited.
    private var lost: GRPCStatus { purpose == .lock ? .lockSessionExpired : .notLeader }

    /// A command or read failed.
    private mutating func take(_ status: GRPCStatus) -> [RecipeEffect] {
        switch state {
        case .granting, .reclaiming: return end(status)
        case .entering(_, let isWanted), .adopting(_, let isWanted):
            return end(isWanted ? status : nil)
        case .confirming(let place):
            state = .restingToConfirm(place)
            return [.rest]
        case .leaving(let request, let status):
            state = .restingToLeave(request, status)
            return [.rest]
        case .idle, .looking, .waiting, .restingToConfirm, .restingToLeave, .done: return []
        }
    }

    private mutating func retry() -> [RecipeEffect] {
        switch state {
        case .restingToConfirm(let place):
            state = .confirming(place)
            return [.confirm]
        case .restingToLeave(let request, let status):
            state = .leaving(request, status)
            return [.propose(request)]
        case .idle, .granting, .entering, .adopting, .looking, .waiting, .confirming, .reclaiming,
            .leaving, .done:
            return []
        }
    }

    private mutating func giveUp(
        _ status: GRPCStatus,
        _ claims: inout QueueClaims
    ) -> [RecipeEffect] {
        switch state {
        case .looking(let place, let stage):
            return leave(place, stage == .abandoned ? nil : status, &claims)
        case .waiting(let place): return leave(place, status, &claims)
        case .idle, .granting, .entering, .adopting, .confirming, .restingToConfirm, .reclaiming,
            .leaving, .restingToLeave, .done:
            return []
        }
    }

    /// What is under way is waited for: only then is it known what is to be taken back.
    private mutating func cancel(_ claims: inout QueueClaims) -> [RecipeEffect] {
        switch state {
        case .idle, .granting, .reclaiming, .done: state = .done
        case .entering(let lease, _): state = .entering(lease: lease, isWanted: false)
        case .adopting(let place, _): state = .adopting(place, isWanted: false)
        case .looking(let place, _), .waiting(let place), .confirming(let place),
            .restingToConfirm(let place):
            return leave(place, nil, &claims)
        case .leaving(let request, _): state = .leaving(request, nil)
        case .restingToLeave(let request, _): state = .restingToLeave(request, nil)
        }
        return []
    }

    private mutating func leave(
        _ place: Place,
        _ status: GRPCStatus?,
        _ claims: inout QueueClaims
    ) -> [RecipeEffect] {
        guard let claim = claim.take(), claims.release(claim), place.isRemovable else {
            return end(status)
        }
        let request = TxnRequest.withdraw(place.key, claim: claim)
        state = .leaving(request, status)
        return [.propose(request)]
    }

    /// Ends without success; the status is nil if the caller has gone.
    private mutating func end(_ status: GRPCStatus?) -> [RecipeEffect] {
        state = .done
        return status.map { [.fail($0)] } ?? []
    }
}

extension TxnResponse {
    fileprivate var revision: Int64 { header?.revision ?? 0 }

    /// What the first operation, a range, has read.
    fileprivate var firstKeyValue: KeyValue? {
        guard case .responseRange(let range)? = responses.first?.response else { return nil }
        return range.kvs.first
    }
}
