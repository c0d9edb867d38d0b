public import MartletBytes
internal import MartletEncryption
public import MartletNodeSettings
internal import MartletTiering
internal import Synchronization

/// Keeps a random key for tiered manifests, wrapped by the node's wrapping key.
///
/// It is replaced when the key file is, so that manifests follow a rotation without a restart.
final class ManifestKeys: Sendable {
    private struct State {
        var key: ManifestKey?
        var fingerprint: String?

        /// Nil while a refresh runs, and once Vault has wrapped a key.
        var nextRefresh: ContinuousClock.Instant? = .now
        var hasWarned = false
    }

    private static let refreshInterval = Duration.seconds(4)

    private let source: WrappingKeySource
    private let warn: @Sendable (String) -> Void
    private let state = Mutex(State())

    init(_ source: WrappingKeySource, warn: @escaping @Sendable (String) -> Void) {
        self.source = source
        self.warn = warn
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
            let wrapping = try WrappingKey(source, dataDirectory: nil)
            guard case .file(_, let local) = wrapping.location else {
                return try await replaceKey(using: wrapping)
            }
            if local.fingerprint != state.withLock({ $0.fingerprint }) {
                try await replaceKey(using: wrapping)
            }
        } catch {
            let hadWarned = state.withLock { exchange(&$0.hasWarned, with: true) }
            if !hadWarned {
                warn("cannot wrap a key for manifests: \(error.failure): \(error.cause)")
            }
        }
        state.withLock { $0.nextRefresh = .now + Self.refreshInterval }
    }

    private func replaceKey(using wrapping: WrappingKey) async throws(CLIError) {
        let keys = try await UnlockedKeys.create(wrappedBy: wrapping)
        let fields = [keys.file.wrapper.rawValue, keys.file.wrappingKey, keys.file.wrapped]
        let key = ManifestKey(
            secret: ByteSlice(keys.keyring.encoded),
            wrapped: ByteSlice(fields.joined(separator: "\n"))
        )
        state.withLock {
            $0 = State(key: key, fingerprint: keys.file.wrappingKey, nextRefresh: nil)
        }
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
