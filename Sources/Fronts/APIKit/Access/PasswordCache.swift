internal import MartletBytes
internal import MartletController
internal import MartletCredentials
internal import MartletDigests
internal import Synchronization

/// Checks passwords, and remembers the right ones, because HTTP clients send theirs with every request.
///
/// It keeps an HMAC under a key that never leaves the process. A wrong password always costs a full check.
final class PasswordCache: Sendable {
    private let key = ByteSlice((0..<32).map { _ in UInt8.random(in: 0...UInt8.max) })
    private let verified = Mutex<[ExactName: (record: UserRecord, digest: ByteSlice)]>([:])

    func accepts(_ password: ByteSlice, of user: String, in users: UserTable) -> Bool {
        let (record, digest) = (users[user], HashAlgorithm.sha256.hmac(of: password, key: key))
        if let known = verified.withLock({ $0[ExactName(user)] }), known.record == record,
            known.digest == digest
        {
            return true
        }
        // An unknown user's password is checked against a decoy, so timing does not reveal who exists.
        guard users.credential(of: user).accepts(password: password), let record else {
            return false
        }
        verified.withLock { verified in
            if verified.count >= APILimits.verifiedPasswordsMax { verified = [:] }
            verified[ExactName(user)] = (record, digest)
        }
        return true
    }
}
