internal import FoundationEssentials
internal import MartletClientCore
internal import MartletModel
internal import MartletNodeRuntime
public import MartletNodeSettings
internal import NIOCore

/// Answers a connection that starts by asking for the ``NodeDirectory``, whatever the port's protocol.
///
/// At any other first input it leaves the pipeline, so requests pay nothing for it. It holds no input
/// back, so the request line must arrive in one piece.
final class DirectoryHandler: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private enum State { case waiting, answered, leaving }

    private static let requestLine = Array("GET \(NodeDirectory.path) HTTP/1.".utf8)

    /// Enough for a header with any host name.
    private static let lineBytesMax = 300

    private let crossSite: CrossSiteGuard
    private let directory: () -> NodeDirectory
    private var state = State.waiting

    init(_ crossSite: CrossSiteGuard, _ directory: @escaping () -> NodeDirectory) {
        self.crossSite = crossSite
        self.directory = directory
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch state {
        case .answered: return
        case .leaving: context.fireChannelRead(data)
        case .waiting where unwrapInboundIn(data).readableBytesView.starts(with: Self.requestLine):
            state = .answered
            answer(unwrapInboundIn(data).readableBytesView, context)
        case .waiting:
            state = .leaving
            context.fireChannelRead(data)
            guard context.channel.isActive else { return }
            context.pipeline.syncOperations.removeHandler(context: context, promise: nil)
        }
    }

    private func response(to head: ByteBufferView) -> (status: String, type: String, body: Data) {
        let lines = head.split(separator: UInt8(ascii: "\n")).map {
            String(decoding: $0.prefix(Self.lineBytesMax), as: UTF8.self)
        }
        func header(_ name: String) -> String? {
            lines.first { $0.lowercased().hasPrefix(name + ":") }?.dropFirst(name.count + 1).trimmed
        }
        do {
            try crossSite.check(
                method: "GET",
                authority: header("host"),
                // The headers that mark a browser may be in the rest.
                requiresKnownHost: lines.last != "\r",
                header: header
            )
        } catch {
            return ("\(error.status) Rejected", "text/plain", Data((error.message + "\n").utf8))
        }
        guard let body = try? JSONEncoder().encode(directory()) else {
            preconditionFailure("a directory has only texts, integers and flags")
        }
        return ("200 OK", "application/json", body)
    }

    private func answer(_ head: ByteBufferView, _ context: ChannelHandlerContext) {
        let (status, type, body) = response(to: head)
        var response = ByteBuffer(
            string:
                "HTTP/1.1 \(status)\r\nContent-Type: \(type)\r\nCache-Control: no-store\r\n"
                + "Content-Length: \(body.count)\r\nConnection: close\r\n\r\n"
        )
        response.writeBytes(body)
        context.writeAndFlush(wrapOutboundOut(response)).assumeIsolated().whenComplete { _ in
            // Closing from within the socket's flush would drop the TLS `close_notify`.
            context.eventLoop.assumeIsolated().execute { context.close(promise: nil) }
        }
    }
}

extension NodeConfiguration {
    /// The part of the node's directory that stays the same while it runs.
    func makeDirectory() -> NodeDirectory {
        var directory = NodeDirectory()
        (directory.name, directory.version) = (name, Version.number)
        directory.commit = Version.commit
        directory.instance = UUID().uuidString
        directory.listeners = listeners.filter { $0.service != .dns && $0.service != .xds }
            .flatMap(directoryEntries)
        return directory
    }

    /// A port that serves both TLS and plain text is listed twice, so that clients of either find it.
    private func directoryEntries(of listener: ListenerConfiguration) -> [NodeDirectory.Listener] {
        let addresses = advertised(by: listener)
        return variants(of: listener).map {
            var entry = NodeDirectory.Listener()
            (entry.service, entry.name, entry.port) = (
                $0.service.rawValue, $0.name, $0.address.port
            )
            entry.advertised = (addresses.isEmpty ? [$0.address] : addresses).map(\.description)
            entry.tls = $0.tls != nil
            entry.requiresCertificate = $0.tls?.clientAuthority != nil
            entry.requiresPassword = $0.requiresPassword
            return entry
        }
    }

    /// The addresses that clients are given instead of the listener's own.
    ///
    /// etcd's advertised URLs belong to the node, so they are matched to listeners by scheme.
    public func advertised(by listener: ListenerConfiguration) -> [Address] {
        if let advertised = listener.advertised { return [advertised] }
        guard listener.service == .etcd, !clientURLs.contains(listener.url) else { return [] }
        let taken = listeners(of: .etcd).map(\.url)
        return
            clientURLs
            .filter { !taken.contains($0) }
            .filter { $0.hasPrefix(Address.secureScheme) == (listener.tls != nil) }
            .compactMap { Address(Address.authority($0[...])) }
    }
}
