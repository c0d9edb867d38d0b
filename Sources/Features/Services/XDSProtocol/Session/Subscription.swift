/// What a client has asked for of one resource type, and what it has been sent.
struct Subscription {
    let type: ResourceType
    private(set) var names: Set<String> = []
    private(set) var isWildcard = false

    /// An empty list is a wildcard only until the client has named something.
    private var hasNamedResources = false

    /// The resources that the client has, or has rejected, by name.
    private(set) var sent: [String: AnyMessage] = [:]

    /// The names whose resources may differ from ``sent``; a complete type has `*` for all.
    private(set) var stale: Set<String> = []

    /// Whether the client has added names, and so waits for a response even if nothing has changed.
    private(set) var isOwedResponse = false

    /// The nonce of the last response, until the client accepts or rejects it.
    private var pendingNonce: String?

    /// Whether the client has rejected a response since the last one was sent.
    private(set) var isRejected = false

    init(_ type: ResourceType) { self.type = type }

    /// Changes wait for the client's answer to the last response, so that a slow client skips some.
    var isDue: Bool { !stale.isEmpty && (pendingNonce == nil || isOwedResponse) }

    /// Whether the client has answered for everything that it should have.
    var isSettled: Bool { stale.isEmpty && pendingNonce == nil }

    /// Applies a request, and returns the names that it adds.
    ///
    /// The names count even if the nonce is old: Envoy does not answer a response that crosses its last
    /// unsubscription, and its nonce stays behind from then on.
    mutating func receive(_ request: ClientRequest) -> Set<String> {
        if request.nonce == pendingNonce { pendingNonce = nil }
        if request.error != nil { isRejected = true }
        hasNamedResources = hasNamedResources || !request.names.isEmpty
        let wasWildcard = isWildcard
        isWildcard = type.isComplete && (!hasNamedResources || request.names.contains("*"))
        let requested = Set(request.names).subtracting(["*"])
        let added = requested.subtracting(names)
        if requested != names || isWildcard != wasWildcard {
            names = requested
            if !isWildcard { sent = sent.filter { requested.contains($0.key) } }
            if !type.isComplete { stale.formIntersection(requested) }
        }
        if names.isEmpty, !isWildcard { (pendingNonce, stale, isOwedResponse) = (nil, [], false) }
        if !added.isEmpty || isWildcard && !wasWildcard {
            isOwedResponse = true
            invalidate(added)
        }
        return added
    }

    /// Has those of the resources that the client subscribes to compared with what it has.
    mutating func invalidate(_ changed: Set<String>) {
        if !type.isComplete {
            stale.formUnion(changed.intersection(names))
        } else if isWildcard || !names.isEmpty {
            stale = ["*"]
        }
    }

    mutating func invalidateAll() { invalidate(names) }

    /// Has resources sent again even if they are unchanged.
    mutating func resend(_ resent: Set<String>) {
        for name in resent { sent[name] = nil }
        invalidate(resent)
    }

    /// Records that the stale resources need no response.
    mutating func markCurrent() { (stale, isOwedResponse) = ([], false) }

    mutating func markSent(_ resources: [String: AnyMessage], nonce: String) {
        markCurrent()
        (pendingNonce, isRejected) = (nonce, false)
        if type.isComplete { sent = resources } else { sent.merge(resources) { $1 } }
    }
}
