/// The claims on lock and election keys that this node's calls hold in one keyspace.
///
/// A claim is the revision at which a call wrote its key. Only this node can withdraw it, so another
/// call on this node can share it without a write, and sees the same revisions as in etcd.
/// Forgetting an unused claim is safe: the next call writes the key again.
struct QueueClaims {
    private struct Claim {
        /// The calls that rely on the claim, plus one while it is in `granted`.
        var references = 1
        var isGranted = false
        var isShareable = true
    }

    private var claims: [Int64: Claim] = [:]

    /// The last `Limits.grantedClaimsMax` claims under which a call succeeded, oldest first.
    private var granted: [Int64] = []

    /// Records that a call has written its key at `revision`.
    mutating func insert(_ revision: Int64) { claims[revision] = Claim() }

    /// Adds a call to a claim; returns false if the claim is unknown or may have been withdrawn.
    mutating func share(_ revision: Int64) -> Bool {
        guard claims[revision]?.isShareable == true else { return false }
        claims[revision]?.references += 1
        return true
    }

    /// Makes later calls write the key again, because an Unlock or Resign of this claim is under way.
    mutating func stopSharing(_ revision: Int64) { claims[revision]?.isShareable = false }

    /// Records that a call has succeeded under the claim, which is then never withdrawn.
    mutating func grant(_ revision: Int64) {
        guard claims[revision]?.isGranted == false else { return }
        claims[revision]?.isGranted = true
        claims[revision]?.references += 1
        granted.append(revision)
        if granted.count > Limits.grantedClaimsMax { release(granted.removeFirst()) }
    }

    /// Gives up a claim for another node to hold; returns false if anything else here relies on it.
    mutating func surrender(_ revision: Int64) -> Bool {
        guard let claim = claims[revision], claim.references == 1, claim.isShareable,
            !claim.isGranted
        else { return false }
        claims[revision] = nil
        return true
    }

    /// Removes a call from a claim, and returns whether no waiter or holder relies on it any longer.
    @discardableResult
    mutating func release(_ revision: Int64) -> Bool {
        guard var claim = claims[revision] else { preconditionFailure("a claim is released once") }
        claim.references -= 1
        claims[revision] = claim.references > 0 ? claim : nil
        return claim.references == 0 && !claim.isGranted
    }
}
