internal import Dispatch
public import NIOCore
public import NIOPosix

#if canImport(Glibc)
internal import Glibc
#elseif canImport(Darwin)
internal import Darwin
#endif

/// One DNS lookup that neither waits for other lookups nor delays them.
///
/// NIO's default resolver runs all lookups of an event loop, even those of IP literals, on one serial
/// queue. A single name that times out would block every other connection attempt.
public struct HostLookup: Resolver, Sendable {
    /// The host's addresses, or a ``Failure``.
    public let addresses: EventLoopFuture<[SocketAddress]>

    /// The error that `getaddrinfo` returned.
    public struct Failure: Error, CustomStringConvertible {
        let host: String
        let reason: String

        public var description: String { "cannot resolve host '\(host)': \(reason)" }
    }

    /// Starts the lookup, which occupies a thread until the system resolver answers or times out.
    public init(host: String, port: Int, on loop: any EventLoop) {
        if let literal = try? SocketAddress(ipAddress: host, port: port) {
            addresses = loop.makeSucceededFuture([literal])
            return
        }
        // A serial queue always gets a thread; the global queues are limited by the core count.
        addresses = DispatchQueue(label: "martlet.lookup").asyncWithFuture(eventLoop: loop) {
            try Self.resolve(host, port: port)
        }
    }

    public func initiateAQuery(host: String, port: Int) -> EventLoopFuture<[SocketAddress]> {
        addresses.map { $0.filter { $0.protocol == .inet } }
    }

    public func initiateAAAAQuery(host: String, port: Int) -> EventLoopFuture<[SocketAddress]> {
        addresses.map { $0.filter { $0.protocol == .inet6 } }
    }

    /// Does nothing, because `getaddrinfo` cannot be cancelled.
    public func cancelQueries() {}

    private static func resolve(_ host: String, port: Int) throws(Failure) -> [SocketAddress] {
        var hints = addrinfo()
        #if canImport(Glibc)
        hints.ai_socktype = CInt(SOCK_STREAM.rawValue)
        #else
        hints.ai_socktype = SOCK_STREAM
        #endif
        var list: UnsafeMutablePointer<addrinfo>?
        let code = getaddrinfo(host, String(port), &hints, &list)
        guard code == 0, let list else {
            throw Failure(host: host, reason: String(cString: gai_strerror(code)))
        }
        defer { freeaddrinfo(list) }
        return sequence(first: list.pointee) { $0.ai_next?.pointee }.compactMap { entry in
            guard let address = UnsafeRawPointer(entry.ai_addr) else { return nil }
            switch entry.ai_family {
            case AF_INET: return SocketAddress(address.load(as: sockaddr_in.self), host: host)
            case AF_INET6: return SocketAddress(address.load(as: sockaddr_in6.self), host: host)
            default: return nil
            }
        }
    }
}
