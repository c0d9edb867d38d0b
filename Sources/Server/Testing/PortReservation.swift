internal import Glibc
internal import MartletClientCore

/// A free loopback port that the kernel gives to nobody else, even while its node is stopped.
///
/// The socket is bound but does not listen. A node can bind beside it because both set `SO_REUSEADDR`,
/// and while the node is stopped, connections are refused.
final class PortReservation: Sendable {
    static let host = "127.0.0.1"

    let endpoint: Endpoint
    private let descriptor: Int32

    init() throws(TestClusterError) {
        let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_addr.s_addr = inet_addr(Self.host)
        var length = socklen_t(MemoryLayout<sockaddr_in>.size)
        var isOn: Int32 = 1
        let isBound = withUnsafeMutablePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { address in
                let size = socklen_t(MemoryLayout<Int32>.size)
                return descriptor >= 0
                    && setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &isOn, size) == 0
                    && bind(descriptor, address, length) == 0
                    && getsockname(descriptor, address, &length) == 0
            }
        }
        guard isBound else {
            let reason = String(cString: strerror(errno))
            if descriptor >= 0 { close(descriptor) }
            throw TestClusterError(.cannotStart, "cannot reserve a port on \(Self.host): \(reason)")
        }
        self.descriptor = descriptor
        endpoint = Endpoint(host: Self.host, port: Int(UInt16(bigEndian: address.sin_port)))
    }

    deinit { close(descriptor) }
}
