import ArgumentParser
import MartletCLISupport
import MartletHost
import MartletModel
import MartletResources

/// A key or a prefix.
struct KeySelection: ParsableArguments {
    @Argument(help: "The key.")
    var key: ByteArgument

    @Flag(help: "Match every key that starts with <key>. The empty prefix matches all keys.")
    var prefix = false

    var scope: KeyScope { KeyScope(key.slice, isPrefix: prefix) }

    /// Prints a `kv revert` of these keys on standard error.
    func suggestRevert(_ purpose: String, to: Int64, from: Int64, options: [String] = []) {
        let flags = (["--from \(from)"] + (prefix ? ["--prefix"] : []) + options)
            .joined(separator: " ")
        // The key is added last, so that nothing in it is taken for a part of the command.
        let command = Hints.completed("martlet kv revert --to \(to) \(flags)")
        let separator = key.bytes.first == UInt8(ascii: "-") ? " -- " : " "
        Output.writeError("note: \(purpose): \(command)\(separator)\(quotedKey)\n")
    }

    /// The key as one word of a shell, without control characters.
    private var quotedKey: String {
        if key.isText, key.description == key.escaped, !key.bytes.contains(UInt8(ascii: "'")) {
            return "'\(key.escaped)'"
        }
        let escaped = key.bytes.map { byte in
            (0x20..<0x7f).contains(byte) && !"'\\!".utf8.contains(byte)
                ? String(Unicode.Scalar(byte)) : "\\\(byte >> 6)\(byte >> 3 & 7)\(byte & 7)"
        }
        return "$'\(escaped.joined())'"
    }
}

extension KeyScope {
    /// Keeps an unset shell variable from changing a whole keyspace.
    func requireConsent(to activity: String, _ confirmation: Confirmation) throws(CLIError) {
        guard isEverything, !confirmation.dryRun, !confirmation.yes,
            !confirmation.isInteractive
        else { return }
        throw CLIError(
            failure: "the empty prefix matches every key",
            cause: "\(activity) all keys requires confirmation, and there is no terminal",
            fix: "add --yes, or preview it with --dry-run"
        )
    }
}
