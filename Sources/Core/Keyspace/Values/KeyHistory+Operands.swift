internal import MartletModel

// A committed write must have the outcome that it had, or would have had, before its operand was lost.
// The digest in the index proves that two values differ, but neither their order nor that they are equal.
// A command that needs more has no outcome.
extension KeyHistory {
    /// The value that a put takes from another version; if it is lost, the new version has only its digest too.
    func keptValue(of version: KeyVersion) throws(KeyspaceError) -> VersionValue {
        do throws(KeyspaceError) {
            return .resident(try value(of: version).compacted)
        } catch {
            return .evicted(try lostDigest(after: error))
        }
    }

    /// Returns the value or, if it is lost, bytes for which the comparison has the same result.
    func value(of version: KeyVersion, for compare: Compare) throws(KeyspaceError) -> ByteSlice {
        do throws(KeyspaceError) {
            return try value(of: version)
        } catch {
            let digest = try lostDigest(after: error)
            // An evicted value is never empty.
            guard case .value(let given)? = compare.targetUnion, !given.isEmpty else { return "\0" }
            guard ValueDigest(of: given) != digest, compare.result != .greater,
                compare.result != .less
            else { throw error }
            return .empty
        }
    }

    /// Reads evicted values only if their digests are equal; nil stands for an absent key.
    func haveSameValue(_ left: KeyVersion?, _ right: KeyVersion?) throws(KeyspaceError) -> Bool {
        guard let left, let right, left.position != right.position else {
            return (left == nil) == (right == nil)
        }
        guard left.value.byteCount == right.value.byteCount,
            left.value.isResident && right.value.isResident
                || left.value.digest == right.value.digest
        else { return false }
        return try value(of: left) == value(of: right)
    }

    /// Throws the error of a read again, unless its value is lost.
    private func lostDigest(after error: KeyspaceError) throws(KeyspaceError) -> ValueDigest {
        guard case .value(.unreadable(let handle)) = error, source?.isLost(handle) == true else {
            throw error
        }
        return handle.digest
    }
}
