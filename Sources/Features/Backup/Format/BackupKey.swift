internal import Crypto
internal import FoundationEssentials
internal import MartletModel

/// A backup's data key, encrypted by a node's wrapping key.
public struct WrappedKey: Codable, Sendable, Equatable {
    /// `key-file` or `vault`.
    public var wrapper: String

    /// The key file's fingerprint, or the Vault key's path.
    public var wrappingKey: String
    public var wrapped: String

    public init(wrapper: String, wrappingKey: String, wrapped: String) {
        self.wrapper = wrapper
        self.wrappingKey = wrappingKey
        self.wrapped = wrapped
    }
}

/// One or more keys that open backups.
public protocol KeyUnwrapper: Sendable {
    /// Throws if another key wrapped it; `backup` is the ID for the error's text.
    func unwrap(_ key: WrappedKey, of backup: String) async throws -> [UInt8]
}

/// A key file or a Vault key.
public protocol KeyWrapper: KeyUnwrapper {
    /// Returns a new random data key.
    func makeSecret() -> [UInt8]
    func wrap(_ secret: [UInt8]) async throws -> WrappedKey
}

/// Encrypts objects with AES-256-GCM, as the nonce, the ciphertext and the tag.
///
/// Each object has its own key, derived from the data key and its name, so objects cannot be swapped.
struct BackupKey: Sendable {
    let secret: [UInt8]

    func seal(_ plaintext: ByteSlice, as name: String) throws -> ByteSlice {
        let box = try AES.GCM.seal(plaintext.array, using: key(of: name))
        guard let combined = box.combined else { preconditionFailure("the nonce is standard") }
        return ByteSlice([UInt8](combined))
    }

    /// Returns nil if the object was modified, or has another name or key.
    func open(_ stored: ByteSlice, as name: String) -> ByteSlice? {
        // The box is a copy, which is released before the next one is made.
        let plaintext = try? AES.GCM.open(.init(combined: stored.array), using: key(of: name))
        return plaintext.map { ByteSlice([UInt8]($0)) }
    }

    private func key(of name: String) -> SymmetricKey {
        HKDF<SHA256>.deriveKey(
            inputKeyMaterial: SymmetricKey(data: secret),
            info: [UInt8]("martlet backup 1 \(name)".utf8),
            outputByteCount: 32
        )
    }
}
