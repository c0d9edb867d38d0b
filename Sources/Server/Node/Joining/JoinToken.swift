internal import MartletCryptography
internal import MartletModel

/// What lets a machine join a cluster: `ID.SECRET.PIN`, all in hexadecimal.
///
/// The secret proves the machine to the cluster. The pin proves the cluster to the machine.
public struct JoinToken: Sendable, Equatable {
    public let id: String
    let secret: String

    /// The SHA-256 hash of the client CA's certificates.
    private let pin: String

    /// Creates a token for the cluster with these client CAs, in PEM.
    init(pinning bundle: String) {
        (id, secret) = (Self.random(byteCount: 4), Self.random(byteCount: 16))
        pin = Self.hash(of: bundle)
    }

    /// Nil unless the text has the form of a token.
    public init?(_ text: String) {
        let parts = text.split(separator: ".", omittingEmptySubsequences: false).map(String.init)
        guard parts.map(\.utf8.count) == [8, 32, 64],
            parts.joined().utf8.allSatisfy("0123456789abcdef".utf8.contains)
        else { return nil }
        (id, secret, pin) = (parts[0], parts[1], parts[2])
    }

    public var text: String { "\(id).\(secret).\(pin)" }

    public func pins(_ bundle: String) -> Bool { pin == Self.hash(of: bundle) }

    /// Unpredictable bytes, in hexadecimal.
    public static func random(byteCount: Int) -> String {
        hexadecimal((0..<byteCount).map { _ in UInt8.random(in: .min ... .max) })
    }

    static func hash(of text: String) -> String { hexadecimal(SHA256.of(ByteSlice(text)).array) }

    private static func hexadecimal(_ bytes: [UInt8]) -> String {
        bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
    }
}
