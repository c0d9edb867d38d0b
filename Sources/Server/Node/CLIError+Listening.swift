internal import Glibc
internal import MartletHost
internal import MartletNodeSettings
internal import NIOCore

extension CLIError {
    /// Explains why the listener for `role` (a protocol, or peer) could not be opened.
    static func cannotListen(on address: Address, for role: String, _ error: any Error) -> CLIError
    {
        let other = "change the \(role) listener's address (--\(role))"
        let fix =
            switch (error as? IOError)?.errnoCode {
            case EADDRINUSE?: "\(other), or find the process that uses the port: ss -ltnp"
            case EACCES?: "\(other) to a port above 1023, or grant CAP_NET_BIND_SERVICE"
            default: "\(other) to one that this host has: ip address"
            }
        return CLIError(
            failure: "cannot listen on \(address)",
            cause: NetworkErrorText.sentence(of: error),
            fix: fix,
            kind: .addressInUse
        )
    }
}
