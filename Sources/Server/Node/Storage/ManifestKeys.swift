public import MartletModel
public import MartletNodeRuntime
public import MartletNodeSettings
internal import MartletStorage
internal import Synchronization

/// Keeps the key for tiered manifests, which follows a rotation of the wrapping key without a restart.
///
/// With a key file it is random. With Vault it is the directory's keyring, which is wrapped already:
/// the node's token may be unable to encrypt, and may expire after the start.
final class ManifestKeys: Sendable {
    private struct State {
        var keys: UnlockedKeys? { didSet { key = keys?.manifestKey } }
        var key: ManifestKey?

        /// Nil while a refresh runs.
        var nextRefresh: ContinuousClock.Instant? = .now
        var hasWarned = false
    }

    private static let refreshInterval = Duration.seconds(4)

    private let source: WrappingKeySource
    private let directory: String
    private let warn: @Sendable (String) -> Void
    private let state = Mutex(State())

    init(
        _ source: WrappingKeySource,
        _ unlocked: UnlockedKeys,
        in directory: String,
        warn: @escaping @Sendable (String) -> Void
    ) {
        self.source = source
        self.directory = directory
        self.warn = warn
        if case .vault = source { state.withLock { $0.keys = unlocked } }
        _ = current()
    }

    /// Never blocks; nil until the first key has been wrapped.
    func current() -> ManifestKey? {
        state.withLock { state in
            if let next = state.nextRefresh, next <= .now {
                state.nextRefresh = nil
                Task { await self.refresh() }
            }
            return state.key
        }
    }

    private func refresh() async {
        do throws(CLIError) {
            let keys = try await successor(of: state.withLock { $0.keys })
            state.withLock { ($0.keys, $0.hasWarned) = (keys, false) }
        } catch {
            let hadWarned = state.withLock { exchange(&$0.hasWarned, with: true) }
            if !hadWarned {
                warn("cannot wrap a key for manifests: \(error.failure): \(error.cause)")
            }
        }
        state.withLock { $0.nextRefresh = .now + Self.refreshInterval }
    }

    private func successor(of old: UnlockedKeys?) async throws(CLIError) -> UnlockedKeys {
        if case .vault = source, let old {
            let file = try KeyringFile.read(in: directory)
            guard file.dataKeys.map(\.id) != old.file.dataKeys.map(\.id) else {
                return UnlockedKeys(keyring: old.keyring, file: file)
            }
            let keyring = try await WrappingKey(source, dataDirectory: nil).unwrap(
                file,
                of: directory
            )
            return UnlockedKeys(keyring: keyring, file: file)
        }
        let wrapping = try WrappingKey(source, dataDirectory: nil)
        if case .file(_, let key) = wrapping.location, let old,
            key.fingerprint == old.file.wrappingKey
        {
            return old
        }
        return try await UnlockedKeys.create(wrappedBy: wrapping)
    }
}

extension UnlockedKeys {
    fileprivate var manifestKey: ManifestKey {
        let fields = [file.wrapper.rawValue, file.wrappingKey, file.wrapped]
        return ManifestKey(
            secret: ByteSlice(keyring.encoded),
            wrapped: ByteSlice(fields.joined(separator: "\n"))
        )
    }
}

extension WrappingKey {
    /// Returns a new random key for tiered manifests, wrapped by this one.
    public func makeManifestKey() async throws(CLIError) -> ManifestKey {
        try await UnlockedKeys.create(wrappedBy: self).manifestKey
    }
}

extension [WrappingKey] {
    /// Returns the secret of a tiered manifest, if one of these keys wrapped it.
    public func unwrapManifestKey(_ wrapped: ByteSlice) async throws(CLIError) -> ByteSlice {
        let fields = wrapped.text.split(separator: "\n").map(String.init)
        guard fields.count == 3, let wrapper = KeyringFile.Wrapper(rawValue: fields[0]) else {
            throw CLIError(
                failure: "a manifest cannot be decrypted",
                cause: "its key has an unknown format",
                fix: "use the version of Martlet that wrote it"
            )
        }
        let file = KeyringFile(
            wrapper: wrapper,
            wrappingKey: fields[1],
            dataKeys: [],
            wrapped: fields[2]
        )
        var failure = CLIError(
            failure: "a manifest cannot be decrypted",
            cause: "it needs \(file.wrappingKeyDescription)",
            fix: "give that key with the --encryption-* options or --other-key-file"
        )
        for key in self {
            do throws(CLIError) {
                return ByteSlice(try await key.unwrap(file, of: "a manifest").encoded)
            } catch {
                if case .vault = key.location, wrapper == .vault { failure = error }
            }
        }
        throw failure
    }
}
