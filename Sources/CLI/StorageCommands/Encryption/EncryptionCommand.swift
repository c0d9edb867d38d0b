import ArgumentParser
import MartletCLISupport
import MartletHost
import MartletNode
import MartletNodeSettings
import MartletResources
import MartletStorage
import MartletSystemEnvironment

struct EncryptionCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "encryption",
        abstract: "Inspect and rotate the keys of an encrypted data directory.",
        discussion: "Run these commands on the node's machine. The node may be running.",
        subcommands: [Status.self, Rotate.self, Rewrap.self]
    )

    struct Status: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "status",
            abstract: "List a data directory's data keys and their wrapping key.",
            discussion: "No key is needed. A pending data key is used from the node's next start."
        )

        @Option(help: "The node's data directory.")
        var dataDir: String

        @OptionGroup var output: OutputOptions

        func run() async throws {
            do throws(CLIError) {
                let used = try EncryptionCommand.usedKey(in: dataDir)
                show(try KeyringFile.read(in: dataDir), used: used)
            } catch {
                throw CommandFailure(error)
            }
        }

        private func show(_ file: KeyringFile, used: String) {
            let keys = file.dataKeys.map { key in
                let isLast = key.id == file.dataKeys.last?.id
                return (key: key, state: key.id == used ? "active" : isLast ? "pending" : "retired")
            }
            let listed = keys.map { key, state -> OutputValue in
                ["id": .text(key.id), "created": .text(key.created), "state": .text(state)]
            }
            let value: OutputValue = [
                "wrapper": .text(file.wrapper.rawValue), "wrapping_key": .text(file.wrappingKey),
                "wrapping_key_version": .integer(file.vaultKeyVersion), "data_keys": .list(listed),
            ]
            value.show(as: output.format) {
                Output.message("wrapped by \(file.wrappingKeyDescription)")
                let rows = keys.map { [$0.key.id, $0.key.created, $0.state] }
                Table.show([["DATA KEY", "CREATED", "STATE"]] + rows)
                Output.note(
                    "this covers the data directory; for tiered records, run 'martlet object-store status'"
                )
            }
        }
    }

    struct Rotate: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rotate",
            abstract: "Add a data key, which encrypts everything written after the next start.",
            discussion: "Existing data stays encrypted with the older keys, which are kept."
        )

        @Option(help: "The node's data directory.")
        var dataDir: String

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Wrapping key") var key: WrappingKeyOptions

        func run() async throws {
            guard let source = try key.source() else { throw EncryptionCommand.noKey }
            let update = try await EncryptionCommand.prepare(dataDir, from: source, addsKey: true)
            try update.commit()
            let id = update.keys.keyring.activeID
            output.show(
                ["data_key": .text(id)],
                message: "added data key \(id); restart the node to use it"
            )
        }
    }

    struct Rewrap: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rewrap",
            abstract: "Wrap the data keys with another key; no data is rewritten.",
            discussion: """
                The --encryption-* options name the current key. Without a --new-* option, the data \
                keys are wrapped with the latest version of the same Vault key.
                """
        )

        @Option(help: "The node's data directory.")
        var dataDir: String

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup var keys: RewrapOptions

        func run() async throws {
            let (old, new) = try keys.sources()
            let update = try await EncryptionCommand.prepare(dataDir, from: old, to: new)
            let file = update.keys.file
            let plan = LossPlan(
                "rewrap the keyring of \(dataDir)",
                effects: ["the node needs \(file.wrappingKeyDescription) from its next start on"]
            )
            if case .file(let path)? = new, let user = try userWhoCannotRead(path) {
                throw CommandFailure(
                    failure: "refusing to \(plan.action)",
                    cause: "only root can read \(path), and the node runs as user \(user)",
                    fix: "give the file to that user with chown"
                )
            }
            let isApproved = try confirmation.approve(plan)
            if isApproved { try update.commit() }
            let verb = isApproved ? "are now" : "would be"
            output.show(
                [
                    "wrapper": .text(file.wrapper.rawValue),
                    "wrapping_key": .text(file.wrappingKey),
                    "wrapping_key_version": .integer(file.vaultKeyVersion),
                ],
                message: "the data keys \(verb) wrapped by \(file.wrappingKeyDescription)"
            )
            guard isApproved else { return }
            if let new, new != old {
                Output.note("put the new key in the node's settings before it is next started")
            }
            Output.note(
                "keep the old key until 'martlet backup rewrap' has rewrapped the existing backups"
            )
        }

        /// The keyring's owner, if the key file is private to root, as one made under sudo is.
        private func userWhoCannotRead(_ keyFile: String) throws -> UInt32? {
            guard let key = try FileSystem.status(of: keyFile), key.kind == .regular,
                key.owner == 0, key.permissions & 0o044 == 0,
                let keyring = try FileSystem.status(of: DirectoryKeys.keyringPath(in: dataDir))
            else { return nil }
            return keyring.owner == 0 ? nil : keyring.owner
        }
    }

    static let noKey = CLIError(
        failure: "no wrapping key is given",
        cause: "the data keys must be unwrapped first",
        fix: "add the node's --encryption-key-file, or its --encryption-vault-* settings"
    )

    /// The data key of the node's last start.
    private static func usedKey(in directory: String) throws(CLIError) -> String {
        if let id = try UnlockedKeys.recordedKey(in: directory) { return id }
        throw CLIError(
            failure: "\(directory) is not a data directory",
            cause: "it has no node.json",
            fix: "give the --data-dir of a node that has been started"
        )
    }

    /// A new keyring, and the lock that keeps the old one unchanged until it is replaced.
    private struct Update {
        let keys: UnlockedKeys
        let lock: KeyringLock
        let changesWrappingKey: Bool

        /// A failure leaves the old keyring file or the new one in place.
        func commit() throws(CommandFailure) {
            do throws(DataDirectoryError) {
                try lock.replace(with: keys.file.text)
            } catch {
                var failure = error.complaint
                failure.fix +=
                    "; keep both keys until 'martlet encryption status' shows which applies"
                throw CommandFailure(changesWrappingKey ? failure : error.complaint)
            }
        }
    }

    private static func prepare(
        _ directory: String,
        from old: WrappingKeySource,
        to new: WrappingKeySource? = nil,
        addsKey: Bool = false
    ) async throws(CommandFailure) -> Update {
        do throws(CLIError) {
            let used = try usedKey(in: directory)
            let lock = try lock(directory)
            let oldKey = try WrappingKey(old, dataDirectory: directory)
            var newKey = oldKey
            if let new { newKey = try WrappingKey(new, dataDirectory: directory) }
            let current = try await UnlockedKeys.unlock(directory, requiring: used, with: oldKey)
            var keyring = current.keyring
            if addsKey, !keyring.rotate(random: SystemRandomSource()) {
                throw CLIError(
                    failure: "cannot add a data key to \(directory)",
                    cause: "a keyring is limited to \(Keyring.keysMax) keys",
                    fix: "replace the node, which gives it a new keyring"
                )
            }
            var file = try await newKey.wrap(keyring, listed: current.file.dataKeys)
            try await newKey.remember(oldKey, of: current.file, in: &file)
            let keys = UnlockedKeys(keyring: keyring, file: file)
            return Update(keys: keys, lock: lock, changesWrappingKey: new != nil)
        } catch {
            throw CommandFailure(error)
        }
    }

    private static func lock(_ directory: String) throws(CLIError) -> KeyringLock {
        let lock: KeyringLock
        do throws(DataDirectoryError) {
            lock = try KeyringLock(in: directory)
        } catch .locked(let path) {
            throw CLIError(
                failure: "\(path) is in use",
                cause: "another 'martlet encryption' command is changing it",
                fix: "wait for that command, then try again"
            )
        } catch {
            throw error.complaint
        }
        guard let owner = lock.otherOwner else { return lock }
        throw CLIError(
            failure: "the keyring of \(directory) belongs to another user",
            cause: "the node could not read a keyring that you write",
            fix: "run the command as that user, with sudo -u '#\(owner)'"
        )
    }
}
