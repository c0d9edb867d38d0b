public import MartletModel

#if canImport(Glibc)
internal import Glibc
#else
internal import Darwin
#endif

/// A password hash that was imported from etcd, such as `$2a$10$…`.
///
/// The system's libxcrypt checks passwords. It is loaded at the first check, so that only clusters with
/// such users need it.
public struct BcryptHash: Sendable {
    /// The number of `UserCredential.mechanism`, outside the range of SCRAM's.
    public static let mechanism: UInt32 = 256

    /// The costs that are accepted.
    ///
    /// Each step doubles the time for which a login occupies a worker: 14 takes about a second, and
    /// etcd's default is 10.
    public static let costs = 4...14

    private static let byteCount = 60

    /// bcrypt ignores the rest of a password.
    private static let passwordBytesMax = 72

    /// The hash with the prefix `$2b$`, which is libxcrypt's name for what Go's `$2a$` computes.
    private let text: ByteSlice

    /// Nil unless `text` is a bcrypt hash with one of `costs`.
    public init?(text: ByteSlice) {
        guard text.count == Self.byteCount, ["$2a$", "$2b$", "$2y$"].contains(text[0..<4]),
            let cost = Int(text[4..<6].text), Self.costs.contains(cost), text[6..<7] == "$"
        else { return nil }
        self.text = ByteSlice(Array("$2b$".utf8) + text[4..<text.count].array)
    }

    /// Nil unless a stored credential is a usable bcrypt hash.
    public init?(mechanism: UInt32, storedKey: ByteSlice) {
        guard mechanism == Self.mechanism else { return nil }
        self.init(text: storedKey)
    }

    /// Whether this is the password; nil if the system has no libxcrypt.
    public func accepts(password: ByteSlice) -> Bool? {
        guard let crypt = Self.crypt else { return nil }
        let phrase = Array(password.array.prefix(Self.passwordBytesMax))
        // libxcrypt would ignore everything after a zero byte.
        guard !phrase.contains(0) else { return false }
        var scratch = [UInt8](repeating: 0, count: Self.scratchBytes)
        return scratch.withUnsafeMutableBytes { data in
            guard
                let hash = crypt(
                    phrase + [0],
                    text.array + [0],
                    data.baseAddress,
                    Int32(data.count)
                )
            else { return false }
            return ByteSlice(String(cString: hash)).isSecretlyEqual(to: text)
        }
    }

    /// `crypt_rn(phrase, setting, data, size)`.
    private typealias Crypt =
        @convention(c) @Sendable (
            UnsafePointer<UInt8>, UnsafePointer<UInt8>, UnsafeMutableRawPointer?, Int32
        ) -> UnsafePointer<CChar>?

    /// The size of `struct crypt_data`.
    private static let scratchBytes = 32_768

    private static let crypt: Crypt? = {
        guard let library = dlopen("libcrypt.so.1", RTLD_NOW) ?? dlopen("libcrypt.so.2", RTLD_NOW),
            let symbol = dlsym(library, "crypt_rn")
        else { return nil }
        return unsafeBitCast(symbol, to: Crypt.self)
    }()
}
