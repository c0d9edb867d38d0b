import FoundationEssentials
import Glibc
import MartletCLISupport
import MartletHost
import MartletNode

/// The context with which the admin runs commands on a node.
struct AdminContext {
    let name: String
    let endpoint: String
    let authorityFile: String

    /// Without one, commands ask for it, and the context does not displace another as the current one.
    let password: String?

    /// Saves it for this user and, under sudo, for the user that ran that.
    ///
    /// Returns its name in the latter's file.
    func save() throws -> String {
        let environment = ProcessInfo.processInfo.environment
        guard geteuid() == 0, environment["MARTLET_CONTEXTS"] == nil,
            let id = environment["SUDO_UID"].flatMap({ uid_t($0) }), id != 0,
            let invoker = Account(id), let root = Account(0)
        else { return try save(in: ContextStore()) }
        let name = try save(in: root.store)
        do {
            return try invoker.impersonate { try save(in: invoker.store) }
        } catch let failure as CommandFailure {
            Output.warn(
                "only root has the context: \(failure.error.failure): \(failure.error.cause)"
            )
            return name
        }
    }

    /// Replaces only a context of the same user and CA file, which an earlier run has left.
    private func save(in store: ContextStore) throws -> String {
        var saved = name
        try store.update { list in
            let isFree = { [list] (name: String) -> Bool in
                guard let other = list.contexts.first(where: { $0.name == name }) else {
                    return true
                }
                return other[.user] == InitialAdmin.user && other[.cacert] == authorityFile
            }
            var number = 1
            while !isFree(saved) {
                number += 1
                saved = "\(name)-\(number)"
            }
            var context = Context(name: saved)
            (context[.endpoints], context[.user]) = (endpoint, InitialAdmin.user)
            context[.cacert] = authorityFile
            context[.passwordFile] =
                try password.map { try store.saveImported($0, as: .passwordFile) }
                ?? list.contexts.first { $0.name == saved }?[.passwordFile]
            list.contexts = list.contexts.filter { $0.name != saved } + [context]
            if password != nil || list.current == nil { list.current = saved }
        }
        return saved
    }
}

/// A user of this machine.
private struct Account {
    let user: uid_t
    let group: gid_t
    let store: ContextStore

    init?(_ id: uid_t) {
        guard let entry = getpwuid(id)?.pointee else { return nil }
        (user, group) = (id, entry.pw_gid)
        store = ContextStore(environment: ["HOME": String(cString: entry.pw_dir)])
    }

    /// Runs `body` with the user's rights, so that its files are the user's, and no link can misdirect root.
    func impersonate<Value>(_ body: () throws -> Value) throws -> Value {
        let ownGroup = getegid()
        defer {
            let isRoot = seteuid(0) == 0 && setegid(ownGroup) == 0
            precondition(isRoot, "cannot become root again")
        }
        guard setegid(group) == 0, seteuid(user) == 0 else {
            throw CommandFailure(
                failure: "cannot act as user \(user)",
                cause: String(cString: strerror(errno)),
                fix: "martlet context create --help"
            )
        }
        return try body()
    }
}
