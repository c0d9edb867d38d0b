internal import FoundationEssentials
internal import MartletModel
public import MartletNodeSettings
internal import MartletSystemEnvironment

/// The content of `keyring.json`: a data directory's wrapped data keys, and what is needed to list them.
///
/// Only the wrapped keys are authenticated. The other fields serve `martlet encryption status` and error messages.
public struct KeyringFile: Codable, Sendable {
    public enum Wrapper: String, Codable, Sendable {
        case keyFile = "key-file"
        case vault
    }

    public struct DataKey: Codable, Sendable {
        public var id: String

        /// RFC 3339.
        public var created: String
    }

    private static let formatNewest = 1

    private var format = formatNewest
    public let wrapper: Wrapper

    /// The key file's fingerprint, or the Vault key's `MOUNT/NAME`.
    public let wrappingKey: String

    /// Oldest first.
    public let dataKeys: [DataKey]
    let wrapped: String

    /// The key files that wrapped this keyring earlier, each wrapped like it; nil if there are none.
    var formerKeys: [String]?

    init(wrapper: Wrapper, wrappingKey: String, dataKeys: [DataKey], wrapped: String) {
        self.wrapper = wrapper
        self.wrappingKey = wrappingKey
        self.dataKeys = dataKeys
        self.wrapped = wrapped
    }

    public static func read(in directory: String) throws(CLIError) -> KeyringFile {
        struct Version: Decodable { var format: Int }
        let path = DirectoryKeys.keyringPath(in: directory)
        let json: Data
        do throws(CLIError) {
            json = Data(try TextFile.read(path).utf8)
        } catch {
            throw CLIError(failure: error.failure, cause: error.cause, fix: restoreAdvice)
        }
        let format = try? BoundedDecoder().decode(Version.self, from: json).format
        if let format, format > formatNewest {
            throw CLIError(
                failure: "\(path) has format \(format); this version reads up to \(formatNewest)",
                cause: "it was written by a newer version of Martlet",
                fix: "use that version"
            )
        }
        guard let file = try? BoundedDecoder().decode(KeyringFile.self, from: json) else {
            throw corrupt(in: directory)
        }
        return file
    }

    private static let restoreAdvice =
        "the data cannot be read without this file: check its permissions, restore it, "
        + "or replace the node"

    static func corrupt(in directory: String) -> CLIError {
        CLIError(
            failure: "\(DirectoryKeys.keyringPath(in: directory)) is not a valid keyring",
            cause: "it was edited or damaged",
            fix: restoreAdvice
        )
    }

    public var text: String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
        guard let data = try? encoder.encode(self) else {
            preconditionFailure("strings and integers can always be encoded as JSON")
        }
        return String(decoding: data, as: UTF8.self) + "\n"
    }

    /// For example `Vault key transit/martlet, version 2`.
    public var wrappingKeyDescription: String {
        switch wrapper {
        case .keyFile: "the key file with fingerprint \(wrappingKey)"
        case .vault: "Vault key \(wrappingKey)" + (vaultKeyVersion.map { ", version \($0)" } ?? "")
        }
    }

    /// Vault's ciphertexts begin with `vault:vN:`.
    public var vaultKeyVersion: Int? {
        guard wrapper == .vault, wrapped.hasPrefix("vault:v") else { return nil }
        return Int(wrapped.dropFirst("vault:v".count).prefix { $0 != ":" })
    }
}
