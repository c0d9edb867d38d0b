package import ArgumentParser
import Dispatch
import MartletClientCore
import MartletKafkaWire
import MartletModel
import Synchronization

#if canImport(Glibc)
import Glibc
#endif

extension CompletionKind {
    /// The topics of the cluster that the command line selects.
    package static var topic: CompletionKind {
        .custom { words, _, _ in NameCompletion.topics.names(for: words) }
    }

    /// The keyspaces that `--keyspace` can select, which excludes those of other tenants.
    package static var ownKeyspace: CompletionKind {
        .custom { words, _, _ in
            NameCompletion.keyspaces.names(for: words).filter { !$0.contains("/") }
        }
    }

    /// All keyspaces, of which a tenant's are TENANT/KEYSPACE for a cluster admin.
    package static var keyspace: CompletionKind {
        .custom { words, _, _ in NameCompletion.keyspaces.names(for: words) }
    }
}

/// Lists names for a shell, and none if anything fails.
enum NameCompletion: Sendable {
    case topics
    case keyspaces

    /// The shell is blocked meanwhile; a login over TLS must fit.
    private static let timeout = DispatchTimeInterval.milliseconds(1_500)

    private static let sharedOptions: Set = [
        "--context", "--endpoints", "--cacert", "--cert", "--key", "--user", "--password-file",
        "--token-file",
    ]

    /// Blocks the main thread, because commands with async completions cannot be parsed synchronously.
    fileprivate func names(for words: [String]) -> [String] {
        // Without these streams, nothing prompts for a password or prints a note.
        close(STDIN_FILENO)
        close(STDERR_FILENO)
        StandardStreams.reserveClosed()
        let result = Names()
        Task {
            try? await list(connectionOptions(in: words)) { names in
                result.list.withLock { $0 = names }
            }
            result.done.signal()
        }
        _ = result.done.wait(timeout: .now() + Self.timeout)
        return result.list.withLock { $0 }.filter(Self.isPlain).sorted()
    }

    private final class Names: Sendable {
        let list = Mutex<[String]>([])
        let done = DispatchSemaphore(value: 0)
    }

    private func list(_ options: [String], _ found: ([String]) -> Void) async throws {
        switch self {
        case .topics:
            try await KafkaOptions.parse(options).withClient { client in
                found(try await client.metadata(of: nil).topics.compactMap(\.name?.text))
            }
        case .keyspaces:
            try await AdminOptions.parse(options).withClient { client, _ in
                found(try await client.keyspaces().map(\.name))
            }
        }
    }

    /// Picks the connection options from words that the shell has not yet expanded.
    func connectionOptions(in words: [String]) -> [String] {
        let endpoints = self == .topics ? ["--brokers", "--kafka-endpoints"] : ["--etcd-endpoints"]
        var rest = words.prefix { $0 != "--" }
        var options: [String] = []
        while let word = rest.popFirst() {
            let name = String(word.prefix { $0 != "=" })
            guard Self.sharedOptions.contains(name) || endpoints.contains(name),
                let value = name == word ? rest.popFirst() : String(word.dropFirst(name.count + 1))
            else { continue }
            let option = endpoints.contains(name) ? "--endpoints" : name
            options += [option, Self.unquoted(value)]
        }
        return options
    }

    private static func unquoted(_ word: String) -> String {
        if word.hasPrefix("~/"), let home = getenv("HOME") {
            return String(cString: home) + word.dropFirst()
        }
        guard word.count > 1, let quote = word.first, "'\"".contains(quote), word.last == quote
        else { return word }
        return String(word.dropFirst().dropLast())
    }

    /// Bash expands the candidates, so a name must have no character that a shell interprets.
    static func isPlain(_ name: String) -> Bool {
        !name.isEmpty && !name.hasPrefix("-")
            && name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "._-/".contains($0)) }
    }
}
