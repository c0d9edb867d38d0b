import Glibc
import MartletNodeRuntime
import NIOCore

/// Reports the node's state to systemd, for units with `Type=notify` (sd_notify(3)).
enum ServiceManager {
    enum State: String {
        case ready = "READY=1"
        case stopping = "STOPPING=1"
    }

    /// Does nothing unless `NOTIFY_SOCKET` is set.
    ///
    /// A failure is logged, and the node keeps running.
    static func notify(_ state: State, log: Log?) {
        guard let name = getenv("NOTIFY_SOCKET").map({ String(cString: $0) }), !name.isEmpty,
            let reason = send(state.rawValue, to: name)
        else { return }
        let fields: [LogRecord.Field] = [.text("socket", name), .text("reason", reason)]
        log?.tell(LogRecord(.warn, "cannot notify systemd", fields))
    }

    /// Returns the reason if the datagram was not sent.
    private static func send(_ message: String, to name: String) -> String? {
        let path = name.hasPrefix("@") ? "\0" + name.dropFirst() : name
        guard let address = try? SocketAddress(unixDomainSocketPath: path) else {
            return String(cString: strerror(ENAMETOOLONG))
        }
        let descriptor = socket(AF_UNIX, Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { return String(cString: strerror(errno)) }
        defer { close(descriptor) }
        // A full queue at boot is waited for, but not for ever.
        var timeout = timeval(tv_sec: 5, tv_usec: 0)
        let timeoutSize = socklen_t(MemoryLayout<timeval>.size)
        setsockopt(descriptor, SOL_SOCKET, SO_SNDTIMEO, &timeout, timeoutSize)
        // The name of an abstract socket includes any padding, so the length must be exact.
        let length = socklen_t(MemoryLayout<sa_family_t>.size + path.utf8.count)
        let sent = address.withSockAddr { pointer, _ in
            sendto(descriptor, message, message.utf8.count, 0, pointer, length)
        }
        return sent < 0 ? String(cString: strerror(errno)) : nil
    }
}
