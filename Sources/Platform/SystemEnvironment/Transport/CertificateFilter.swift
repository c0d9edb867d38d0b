internal import NIOCore
public import NIOSSL
internal import Synchronization

/// Rejects certificates that a trusted CA has signed, by name or because they are revoked.
///
/// It runs at the end of a handshake, before any data passes.
public final class CertificateFilter: Sendable {
    /// Returns why a certificate counts as revoked, or nil.
    public typealias RevocationCheck = @Sendable (NIOSSLCertificate) -> String?

    struct Rejection: Error, CustomStringConvertible {
        let description: String
    }

    private struct State {
        var check: RevocationCheck?
        var open: [ObjectIdentifier: (channel: any Channel, certificate: NIOSSLCertificate)] = [:]
    }

    private let commonNames: [String]
    private let hostnames: [String]
    private let state = Mutex(State())

    /// An empty list allows every name.
    public init(commonNames: [String], hostnames: [String]) {
        self.commonNames = commonNames
        self.hostnames = hostnames
    }

    /// Replaces the check, and closes the open connections that fail it.
    public func update(_ check: @escaping RevocationCheck) {
        let open = state.withLock { state in
            state.check = check
            return Array(state.open.values)
        }
        for (channel, certificate) in open where check(certificate) != nil {
            channel.eventLoop.execute {
                // Closing beneath TLS does not wait for the other side.
                let pipeline = channel.pipeline.syncOperations
                (try? pipeline.context(handlerType: NIOSSLHandler.self))?.close(promise: nil)
            }
        }
    }

    func acceptingHandler(_ context: NIOSSLContext) -> NIOSSLServerHandler {
        ._makeSSLServerHandler(context: context) { self.admit($0, on: $1) }
    }

    func diallingHandler(_ context: NIOSSLContext, hostname: String?) throws -> NIOSSLClientHandler
    {
        try ._makeSSLClientHandler(context: context, serverHostname: hostname) {
            self.admit($0, on: $1)
        }
    }

    private func admit(
        _ certificate: NIOSSLCertificate,
        on channel: any Channel
    ) -> EventLoopFuture<Void> {
        // One critical section, so that a concurrent update either applies here or sees the connection.
        let key = ObjectIdentifier(channel)
        let check = state.withLock { state in
            state.open[key] = (channel, certificate)
            return state.check
        }
        channel.closeFuture.whenComplete { _ in self.state.withLock { $0.open[key] = nil } }
        guard let reason = nameProblem(of: certificate) ?? check?(certificate) else {
            return channel.eventLoop.makeSucceededVoidFuture()
        }
        return channel.eventLoop.makeFailedFuture(Rejection(description: reason))
    }

    /// Every common name must be allowed, because the user is the first here and the last in etcd.
    ///
    /// As in Go, a common name is never a host name.
    private func nameProblem(of certificate: NIOSSLCertificate) -> String? {
        let names: [String] = certificate.subjectName.filter { $0.type == .commonName }.map(\.value)
        let name = names.first ?? ""
        for claimed in names.isEmpty ? [name] : names where !commonNames.isEmpty {
            guard commonNames.contains(where: { $0.utf8.elementsEqual(claimed.utf8) }) else {
                return "the certificate's common name '\(claimed)' is not allowed"
            }
        }
        let hasHosts = !certificate._subjectAlternativeNames().isEmpty
        guard
            hostnames.isEmpty
                || hasHosts && hostnames.contains(where: CertificateNames(certificate).covers)
        else { return "the certificate of '\(name)' names no allowed host" }
        return nil
    }
}
