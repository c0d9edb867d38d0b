internal import NIOCore

#if canImport(Glibc)
internal import Glibc
#elseif canImport(Darwin)
internal import Darwin
#endif

#if canImport(Glibc)
let streamSocketType = CInt(SOCK_STREAM.rawValue)
#else
let streamSocketType = SOCK_STREAM
#endif

/// Two connected Unix sockets, for a client and a server in one process.
public enum SocketPair {
    /// Returns the descriptors, which the caller must close or hand to channels.
    public static func open() throws -> (CInt, CInt) {
        var descriptors: [CInt] = [-1, -1]
        #if canImport(Glibc)
        let type = streamSocketType | CInt(SOCK_CLOEXEC.rawValue)
        #else
        let type = streamSocketType
        defer { descriptors.filter { $0 >= 0 }.forEach { _ = fcntl($0, F_SETFD, FD_CLOEXEC) } }
        #endif
        guard socketpair(AF_UNIX, type, 0, &descriptors) == 0 else {
            throw IOError(errnoCode: errno, reason: "socketpair")
        }
        return (descriptors[0], descriptors[1])
    }

    public static func close(_ descriptor: CInt) {
        #if canImport(Glibc)
        _ = Glibc.close(descriptor)
        #else
        _ = Darwin.close(descriptor)
        #endif
    }
}
